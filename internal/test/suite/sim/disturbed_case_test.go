package sim

import (
	"cmp"
	"fmt"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

type disturbance string

const (
	undisturbed     disturbance = "no disturbance"
	wrongRecord     disturbance = "one wrong time"
	wrongDevice     disturbance = "a device with a wrong clock"
	constantStamps  disturbance = "constant Kafka timestamps"
	simulatedStamps disturbance = "simulated Kafka timestamps"
	emptyPartition  disturbance = "an empty partition"
	rarePartition   disturbance = "a partition with rare records"
	openTransaction disturbance = "an open transaction"
	oldImport       disturbance = "an import"
	importIntoEmpty disturbance = "an import into an empty partition"
	burst           disturbance = "a burst"
	temporaryLag    disturbance = "temporary lag"
	constantLag     disturbance = "constant lag"
	slowRequests    disturbance = "slow requests"
	cleanRestart    disturbance = "a clean restart"
	killed          disturbance = "a killed instance"
	paused          disturbance = "a paused instance"
	scaleIn         disturbance = "scaling in"
	scaleOut        disturbance = "scaling out"
)

// A case has at most one disturbance of each family.
var (
	ofClocks     = []disturbance{wrongRecord, wrongDevice, constantStamps, simulatedStamps}
	ofSilence    = []disturbance{emptyPartition, rarePartition}
	ofLoad       = []disturbance{oldImport, importIntoEmpty, burst, temporaryLag, constantLag}
	ofGroup      = []disturbance{cleanRestart, killed, paused, scaleIn, scaleOut}
	families     = [][]disturbance{{undisturbed}, ofClocks, ofSilence, {openTransaction}, ofLoad, {slowRequests}, ofGroup}
	disturbances = slices.Concat(families...)
)

// The times of a case count from its first record.
const (
	sendEvery   = 500 * time.Millisecond // the producer sends a batch
	batchSpan   = 100 * time.Millisecond // the times in one batch differ by less
	disturbedAt = 3 * time.Second
	dataEnd     = 10 * time.Second // of the records that have results, except for replies
	never       = 1000 * time.Hour

	blockedFor = 9 * time.Second // by an import or an open transaction
	laggingBy  = 6 * time.Second
	downFor    = 6 * time.Second
	slowCall   = 6 * time.Second
	recordCost = 50 * time.Millisecond // of a record that causes lag
	year       = 365 * 24 * time.Hour
)

// strayKey begins the keys of the records with a wrong or old time, whose own results may be anything.
const strayKey = "stray"

// A disturbedCase is a job with its deployment and input.
type disturbedCase struct {
	routedJob
	Disturbances                   []disturbance
	Partitions, Instances, Brokers int
	Start                          time.Duration // of the job on a backlog, or 0 if the input is live
	ClockError                     time.Duration
	ImportStep                     time.Duration // between the times of old records, which wrap around
	Quiet, Loaded, Blocked         partition     // with few records or none, with an import or lag, and with an open transaction
	UserPauses                     bool          // the whole job, in place of the clean restart of one instance

	rng *rand.Rand
}

// An event is an input record.
type event struct {
	payload
	partition
	at   time.Duration // the true time
	skew time.Duration // of its event time
}

// sent returns when the event reaches Kafka.
func (e event) sent() time.Duration { return e.at.Truncate(sendEvery) + batchSpan }

func (c *disturbedCase) has(oneOf ...disturbance) bool {
	return slices.ContainsFunc(c.Disturbances, func(d disturbance) bool { return slices.Contains(oneOf, d) })
}

func (c *disturbedCase) isLive() bool     { return c.Start == 0 }
func (c *disturbedCase) oneIn(n int) bool { return c.rng.IntN(n) == 0 }

// generateDisturbed returns the case of a seed. The numbers of disturbances and kinds are coprime, so consecutive seeds have every pair.
func generateDisturbed(seed uint64) *disturbedCase {
	rng := rand.New(rand.NewPCG(seed, 6))
	c := &disturbedCase{rng: rng, Disturbances: []disturbance{disturbances[seed%uint64(len(disturbances))]}}
	if family := pick(rng, families[1:]...); c.oneIn(3) && !c.has(undisturbed) && !c.has(family...) {
		c.Disturbances = append(c.Disturbances, pick(rng, family...))
	}
	c.routedJob = routedJob{
		Kind: jobKinds[seed%uint64(len(jobKinds))], Hops: pick(rng, 0, 1, 1, 2), Rekeys: !c.oneIn(3),
		Bound: pick(rng, 0, 0, time.Second), Idle: c.oneIn(2), Timestamps: c.oneIn(2) || c.has(constantStamps, simulatedStamps),
	}
	if seed/uint64(len(jobKinds))%3 == 2 {
		c.Durable, c.Strict = c.Kind == watchdogJob, c.Kind == timeoutJob
	}
	if c.Kind == sagaJob { // which adds a repartition topic
		c.Hops /= 2
	}
	c.AsyncAt, c.MergeAt = pick(rng, -1, -1, rng.IntN(c.Hops+1)), pick(rng, -1, -1, rng.IntN(c.Hops+1))
	c.HopAfter, c.Advance = c.Kind.usesWatermark() && c.oneIn(2), c.Idle && c.oneIn(2)
	c.Partitions, c.Instances, c.Brokers = pick(rng, 2, 2, 3), pick(rng, 1, 1, 2), pick(rng, 1, 1, 1, 2)
	if c.has(cleanRestart, killed, paused, scaleIn) {
		c.Instances = 2
	}
	if !c.has(openTransaction, constantLag) && (c.oneIn(4) || (c.has(ofClocks...) && c.oneIn(2))) {
		c.Start = pick(rng, 2*dataEnd, time.Hour)
	}
	if c.Idle && c.has(ofGroup...) && len(c.Disturbances) == 1 && c.oneIn(2) { // so that a task stops while it is idle
		c.Disturbances = append(c.Disturbances, rarePartition)
	}
	c.choosePartitions()
	if c.has(wrongRecord, wrongDevice) {
		c.chooseClockError()
	}
	if c.has(oldImport, importIntoEmpty) {
		c.ImportStep = pick(rng, 0, time.Second, 77*time.Second)
	}
	return c
}

// choosePartitions leaves partition 0 of each topic with steady records.
func (c *disturbedCase) choosePartitions() {
	topic := func() string { return pick(c.rng, routedTopic, pick(c.rng, c.sources()...)) }
	if c.has(ofSilence...) {
		c.Quiet = partition{topic(), 1}
	}
	if c.has(openTransaction) {
		c.Blocked = partition{topic(), c.rng.Int32N(2)}
	}
	if c.has(oldImport, temporaryLag, constantLag) {
		c.Loaded = partition{routedTopic, 0}
	}
	if c.has(importIntoEmpty) {
		c.Quiet = partition{routedTopic, 1}
		c.Loaded = c.Quiet
	}
}

func (c *disturbedCase) chooseClockError() {
	const small = 3 * time.Second
	c.ClockError = pick(c.rng, small, 30*time.Second, 4*time.Minute, year, -30*time.Second, -year)
	if c.ClockError == small && (!c.isLive() || len(c.Disturbances) > 1) {
		c.Timestamps = true // once the clock has passed so small an error, only a correct Kafka timestamp shows it
	}
}

// heartbeatsEnd returns until when all partitions but the quiet one have a record in each batch.
func (c *disturbedCase) heartbeatsEnd() time.Duration {
	switch {
	case c.has(constantLag): // which must outlast the limits of all results
		return 6 * dataEnd
	case c.Advance:
		return dataEnd
	}
	return dataEnd + alarmAfter + c.Bound + time.Second
}

// An inputGenerator collects the events of a case.
type inputGenerator struct {
	*disturbedCase
	events []event
	homes  map[string]partition // of the watchdog's devices
}

// generateInput returns the events in the order of their true times, which is also that of each partition.
func (c *disturbedCase) generateInput() []event {
	g := &inputGenerator{disturbedCase: c, homes: map[string]partition{}}
	for at := time.Duration(0); at < c.heartbeatsEnd(); at += sendEvery {
		for _, p := range c.sourcePartitions() {
			if p != c.Quiet {
				g.add(1, event{partition: p, at: at})
			}
		}
		if at < dataEnd {
			g.addData(at, 0)
			g.addData(at, 0)
		}
	}
	g.addDisturbances()
	if c.Durable {
		g.add(1, event{payload{Key: g.strayKeyIn(0), CallTime: slowCall}, partition{routedTopic, 0}, sendEvery, 0})
	}
	slices.SortStableFunc(g.events, func(a, b event) int { return cmp.Compare(a.at, b.at) })
	return g.events
}

func (c *disturbedCase) sourcePartitions() (all []partition) {
	for _, topic := range c.sources() {
		for n := range int32(c.Partitions) {
			all = append(all, partition{topic, n})
		}
	}
	return all
}

// add adds n events like e to the batch of its time.
func (g *inputGenerator) add(n int, e event) {
	for batch := e.at; n > 0; n-- {
		e.ID, e.at = len(g.events), batch+millis(g.rng.Int64N(batchSpan.Milliseconds()))
		g.events = append(g.events, e)
	}
}

// addData adds a reading, a row and a lookup, or a request and perhaps its reply.
func (g *inputGenerator) addData(at, cost time.Duration) {
	key := func(of int) string { return fmt.Sprint("k", g.rng.IntN(of)) }
	switch g.Kind {
	case routedStream, routedTable:
		g.place(routedTopic, at, payload{Key: key(4), Cost: cost})
		g.place(directTopic, at, payload{Key: key(4)})
	case watchdogJob, finalsJob:
		g.place(routedTopic, at, payload{Key: key(12), Cost: cost})
	default:
		key := fmt.Sprint("k", len(g.events))
		if g.place(directTopic, at, payload{Key: key, IsRequest: true}) && !g.oneIn(4) {
			g.place(routedTopic, at+pick(g.rng, sendEvery, 3*sendEvery, replyTimeout-sendEvery), payload{Key: key, Cost: cost})
		}
	}
}

// place chooses a partition for a record, and adds it unless that partition is silent at the time.
func (g *inputGenerator) place(topic string, at time.Duration, value payload) bool {
	p := partition{topic, g.rng.Int32N(int32(g.Partitions))}
	if topic == directTopic || (g.Hops == 0 && g.Kind != sagaJob) {
		p.number = g.partitionOf(value.Key)
	}
	if topic == routedTopic && g.MergeAt >= 0 && g.oneIn(3) {
		p.topic = mergedTopic
	}
	if g.Kind == watchdogJob {
		p = cmp.Or(g.homes[value.Key], p)
		g.homes[value.Key] = p
	}
	if isAwake := g.has(rarePartition) && at%(2*idleTimeout) <= sendEvery; p == g.Quiet && !isAwake {
		return false
	}
	g.add(1, event{payload: value, partition: p, at: at})
	return true
}

func (g *inputGenerator) partitionOf(key string) int32 {
	return int32(kgo.StickyKeyPartitioner(nil).ForTopic("").Partition(&kgo.Record{Key: []byte(key)}, g.Partitions))
}

func (g *inputGenerator) strayKeyIn(number int32) string {
	key := strayKey
	for g.partitionOf(key) != number {
		key += "+"
	}
	return key
}

func (g *inputGenerator) addDisturbances() {
	wrong := event{payload{Key: g.strayKeyIn(0)}, partition{pick(g.rng, g.sources()...), 0}, disturbedAt, g.ClockError}
	load := event{payload{Cost: recordCost}, g.Loaded, disturbedAt, 0}
	if g.has(slowRequests) { // commits then take half of a worker's time
		load.Cost /= 2
	}
	for _, d := range g.Disturbances {
		switch d {
		case wrongRecord:
			wrong.at = pick(g.rng, 0, disturbedAt)
			g.add(1, wrong)
		case wrongDevice:
			for wrong.at = 0; wrong.at < dataEnd; wrong.at += 4 * sendEvery {
				g.add(1, wrong)
			}
		case oldImport, importIntoEmpty:
			g.addImport(load)
		case burst:
			for range laggingBy / (2 * recordCost) {
				g.addData(disturbedAt, load.Cost)
			}
		case temporaryLag:
			g.add(int(laggingBy/recordCost), load)
		case constantLag:
			g.add(int(laggingBy/recordCost), load)
			load.Cost = load.Cost * 19 / 20 // the rest of the time goes to commits
			for load.at += sendEvery; load.at < g.heartbeatsEnd(); load.at += sendEvery {
				g.add(int(sendEvery/recordCost), load)
			}
		}
	}
}

// addImport adds records like e from the day before. Their times ascend, or are equal as in an export, or are in no order.
func (g *inputGenerator) addImport(e event) {
	e.Key = g.strayKeyIn(e.number)
	e.at += batchSpan / 2
	const count = blockedFor / recordCost
	for n := range count {
		e.ID, e.skew = len(g.events), -24*time.Hour+n*g.ImportStep%(count*time.Second)
		g.events = append(g.events, e)
	}
}

// kafkaTime returns the Kafka timestamp of an event.
func (c *disturbedCase) kafkaTime(e event) time.Duration {
	switch {
	case c.has(constantStamps):
		return -time.Hour
	case c.has(simulatedStamps): // by a clock that each topic's producer runs at its own speed
		return -time.Hour + e.at*time.Duration(1+10*slices.Index(c.sources(), e.topic))/4
	case c.Timestamps:
		return e.sent()
	}
	return e.at + e.skew
}
