package deployments

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/internal/dataflow/flow"
	"github.com/weirstream/weir/internal/job/deploy"
	"github.com/weirstream/weir/internal/job/savepoint/restore"
	"github.com/weirstream/weir/internal/job/savepoint/take"
	"github.com/weirstream/weir/internal/sink/dlq"
	"github.com/weirstream/weir/internal/test/kit/tier"
	"github.com/weirstream/weir/serde"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/window"
)

// Payments fail at any stage, and are redriven days and releases later. Each ends in the results once, or in an open dead letter.
func TestGeneratedLateRedrives(t *testing.T) {
	outcomes := map[string]int{}
	for seed := *firstSequence; seed < *firstSequence+uint64(tier.Cases(4)); seed++ {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			simulate(t, func(_ *testing.T, w *world) {
				b := &billing{world: w, rng: rand.New(rand.NewPCG(seed, 0)), outcomes: outcomes}
				b.play(billingChanges[seed%uint64(len(billingChanges))])
			})
		})
	}
	logShares(t, "payments and results", outcomes)
}

// The stages at which a payment can fail.
const (
	nowhere = iota
	atSource
	afterGuard
	afterRepartition
	inCall
	afterFinal
	billingStages
)

const minutesPerDay = 24 * 60

// billingCode is what differs between the releases of the billing job.
type billingCode struct {
	deduplicates, isRenamed         bool
	tasks, filters, topic, revision int
}

// billing runs a job that charges each payment, and sums them by account and by day. Payment n has the amount 4ⁿ, so the digits of a sum
// tell how often it includes each.
type billing struct {
	*world
	rng      *rand.Rand
	code     billingCode
	outage   atomic.Int32 // the stage that fails
	charged  sync.Map     // the amounts by idempotency key
	day      int
	sent     []int64 // how often each payment was produced
	outcomes map[string]int

	savepoint string
	savedCode billingCode
}

var billingAccounts = []string{"ann", "bob", "cem", "dee", "eva"}

func (b *billing) failing(stage int32) func(int64) (int64, error) {
	return func(n int64) (int64, error) {
		if b.outage.Load() == stage {
			return 0, errors.New("out of service")
		}
		return n, nil
	}
}

func (b *billing) charge(ctx context.Context, r stream.Record[string, int64]) (int64, error) {
	b.charged.LoadOrStore(stream.IdempotencyKey(ctx), r.Value) // only the response can get lost
	return b.failing(inCall)(r.Value)
}

func (b *billing) release(top *stream.Topology) {
	s := top.Stream(topic("in"), stream.EventID("id"), stream.OnError(stream.DeadLetter("failed")), noDisorder)
	for range 1 + b.code.filters { // which changes all generated names
		s = s.Filter(func(n int64) bool { return n != 0 })
	}
	s = s.TryMap(b.failing(atSource))
	if b.code.deduplicates {
		s = s.Deduplicate("seen", stream.Identity[int64], 24*time.Hour)
	}
	s = s.TryMap(b.failing(afterGuard)).Repartition(fmt.Sprint("accounts", b.code.topic), stream.Partitions(b.code.tasks))
	s = s.TryMap(b.failing(afterRepartition))
	totals := "totals"
	if b.code.isRenamed {
		totals = "totals2"
		top.Renamed("totals", totals)
	}
	s.GroupByKey().Reduce(totals, add).Updates().To(topic("out"))
	if b.code.revision > 0 {
		top.Backfill(totals, b.code.revision, stream.CorrectSinks())
	}
	s.MapDurable("charges", 2, b.charge)
	s.GroupByKey().Windowed(window.Tumbling(24*time.Hour)).Reduce("daily", add).Final().TryMap(b.failing(afterFinal)).
		SelectKeyRecord(func(r stream.Record[string, int64]) string { return r.Key + bounds(r) }).To(topic("new"))
}

var billingChanges = []string{"restart", "operator", "tasks", "topic", "rename", "backfill", "rollback", "restore"}

func (b *billing) change(kind string) {
	fmt.Fprintln(&b.log, "step:", kind)
	switch kind {
	case "operator":
		b.code.filters++
	case "tasks":
		b.code.tasks = b.code.tasks%6 + 2
		b.deploy(b.release)
	case "topic":
		b.code.topic++
		b.deploy(b.release)
	case "rename":
		b.code.isRenamed = true
	case "backfill":
		b.code.revision = len(b.sent) // a new one, also after a rollback
		b.deploy(b.release)
	case "rollback":
		before := b.code
		b.code.revision = len(b.sent)
		id := b.deploy(b.release)
		b.pay()
		b.code = before
		b.deployWith(b.release, deploy.Options{Rollback: id, ReplayOutputs: b.rng.IntN(2) == 0})
	case "restore":
		b.restore()
	}
	b.start(b.release)
	b.settle()
}

// restore returns to the savepoint and its code, unless that would change idempotency keys.
func (b *billing) restore() {
	b.stopAndLeave()
	current := b.code
	b.code = b.savedCode
	o := restore.Options{Savepoint: b.savepoint, Execute: true, ReplayOutputs: true, Again: true, NoBackup: true}
	err := restore.Run(b.t.Context(), b.job(b.release), o)
	if current.topic == b.code.topic {
		require.NoError(b.t, err)
		b.correctStaleSinks(b.release)
		return
	}
	require.ErrorContains(b.t, err, "--replay-into charges")
	b.code = current
}

func (b *billing) play(firstChange string) {
	checkSecondJob := b.startSecondJob()
	b.code = billingCode{deduplicates: b.rng.IntN(2) == 0, tasks: partitions}
	b.start(b.release)
	for round, change := 0, firstChange; round < 3; round++ {
		b.pay()
		if round == 0 || b.rng.IntN(3) == 0 {
			saved, err := take.Take(b.t.Context(), b.job(b.release), take.Options{Dest: b.dest})
			require.NoError(b.t, err)
			b.savepoint, b.savedCode = saved.Location, b.code
		}
		if b.rng.IntN(4) == 0 {
			b.redriveAll()
		}
		b.pay()
		b.change(change)
		if b.rng.IntN(2) == 0 {
			b.redriveAll()
		}
		change = billingChanges[b.rng.IntN(len(billingChanges))]
	}
	for range 3 { // a record may return once before it arrives, and one that can never arrive must do no harm
		b.redriveAll()
	}
	b.passDays(2)
	b.check()
	checkSecondJob()
}

// pay produces three payments, some of them twice, and may let days pass. One stage may fail meanwhile.
func (b *billing) pay() {
	b.outage.Store(b.rng.Int32N(billingStages))
	for range 3 {
		n, times := len(b.sent), 1+b.rng.Int64N(4)/3
		b.sent = append(b.sent, times)
		fmt.Fprintf(&b.log, "step: payment %d, %d times on day %d, with outage %d: %+v\n", n, times, b.day, b.outage.Load(), b.code)
		for range times {
			key := []byte(billingAccounts[n%len(billingAccounts)])
			b.produce(&kgo.Record{
				Topic: "in", Partition: flow.Murmur2.Place(key, partitions), Key: key, Value: fmt.Append(nil, int64(1)<<(2*n)),
				Timestamp: morning.AddDate(0, 0, b.day), Headers: []kgo.RecordHeader{{Key: "id", Value: fmt.Append(nil, n)}},
			})
		}
	}
	b.passDays([]int{0, 0, 1, 3}[b.rng.IntN(4)])
	b.outage.Store(nowhere)
}

func (b *billing) passDays(n int) {
	b.day += n
	b.send("in", b.day*minutesPerDay, clockKey(0)+"=0", clockKey(1)+"=0")
	b.settle()
}

// check compares how often each result includes each payment with how often it was produced.
func (b *billing) check() {
	sums := map[string]int64{"totals": b.sumOfRows("out"), "daily": b.sumOfRows("new"), "charges": 0}
	for _, amount := range b.charged.Range {
		sums["charges"] += amount.(int64)
	}
	open := b.openLetters()
	for result, sum := range sums {
		for n, want := range b.sent {
			if b.code.deduplicates || result == "charges" {
				want = 1
			}
			got, held, outcome := timesIn(sum, n), int64(0), "in the result"
			for _, l := range open {
				if times := timesHeld(l, n, result); times > 0 && got < want {
					held, outcome = held+times, "open: "+b.whyOpen(l)
				}
			}
			require.LessOrEqual(b.t, got, want, "%s repeats payment %d", result, n)
			require.GreaterOrEqual(b.t, got+held, want, "%s has lost payment %d", result, n)
			b.outcomes[outcome]++
		}
	}
}

func timesIn(sum int64, payment int) int64 { return sum >> (2 * payment) & 3 }

// timesHeld returns how often a dead letter has a payment for a result.
func timesHeld(l *dlq.Letter, payment int, result string) int64 {
	if sum, err := serde.Int64.Decode(l.Value); err == nil && l.IsResult() && result == "daily" {
		return timesIn(sum, payment)
	}
	isOtherResult := func(name string) bool { return name != result && strings.HasPrefix(l.Operator, name) }
	isID := func(h kgo.RecordHeader) bool { return h.Key == "id" && string(h.Value) == fmt.Sprint(payment) }
	if l.IsResult() || slices.ContainsFunc([]string{"totals", "daily", "charges"}, isOtherResult) || !slices.ContainsFunc(l.Headers, isID) {
		return 0
	}
	return 1
}

// whyOpen requires a reason for a dead letter that three redrives have left open.
func (b *billing) whyOpen(l *dlq.Letter) string {
	switch topic := l.Destination(); {
	case topic != "in" && topic != fmt.Sprintf("%s-accounts%d-repartition", app, b.code.topic):
		return "its topic was removed"
	case l.Doubt() != "":
		return particulars.ReplaceAllString(l.Doubt(), "")
	}
	require.Equal(b.t, "daily late", l.Operator+" "+l.Reason, l.Error)
	return "its day has closed"
}
