package faults

import (
	"fmt"
	"math/rand/v2"
	"strconv"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/internal/data/windowdef"
	"github.com/weirstream/weir/internal/test/kit/verify/oracle"
	"github.com/weirstream/weir/serde"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/watermark"
	"github.com/weirstream/weir/window"
)

// Event-time parameters of the workload.
const (
	bound = 2 * time.Second
	size  = 10 * time.Second
	grace = time.Second
	gap   = 500 * time.Millisecond
)

var (
	views    = window.Tumbling(size).Grace(grace)
	visits   = window.Gap(gap).Grace(grace)
	partsIn  = int32(3)
	partsOut = int32(2)
	in       = stream.NewTopic("in", serde.String, serde.JSON[oracle.Event]())
	outs     = []string{"echo", "chains", "views", "views-final", "visits", "visits-final"}
	asText   = func(name string) stream.Topic[string, string] {
		return stream.NewTopic(name, serde.String, serde.String)
	}
)

// job is the topology under test. It echoes its source, then repartitions it into an aggregate, tumbling windows and
// sessions.
func job() *stream.Topology {
	top := stream.New("job")
	events := top.Stream(in, stream.Watermarks(watermark.Bounded(bound)))
	events.MapRecord(func(r stream.Record[string, oracle.Event]) string { return strconv.FormatInt(r.Value.N, 10) }).To(asText("echo"))
	users := events.GroupBy("by-user", oracle.Event.ByUser)
	users.Aggregate("chains", oracle.NoChain, oracle.Chain.Add).Updates().Map(oracle.Chain.String).To(asText("chains"))
	perWindow := users.Windowed(views).Aggregate("views", oracle.NoChain, oracle.Chain.Add)
	withWindow(perWindow.Updates()).To(asText("views"))
	withWindow(perWindow.Final()).To(asText("views-final"))
	perVisit := users.Sessions(visits).Aggregate("visits", oracle.NoChain, oracle.Chain.Add, oracle.Chain.Merge)
	withWindow(perVisit.Updates()).To(asText("visits"))
	withWindow(perVisit.Final()).To(asText("visits-final"))
	return top
}

func withWindow(s stream.Stream[string, oracle.Chain]) stream.Stream[string, string] {
	return s.Map(oracle.Chain.String).SelectKeyRecord(func(r stream.Record[string, string]) string {
		return oracle.Key(r.Key, r.Window.StartMs(), r.Window.EndMs())
	})
}

// closes maps each windowed store to the function that computes its closing times.
var closes = map[string]func(int64) int64{"views": windowdef.Fixed(views).ClosesAt, "visits": windowdef.Session(visits).ClosesAt}

// input generates n records. Some users stay on one partition and others span all. Most records are within the
// out-of-order bound; some are late.
func input(rng *rand.Rand, n int) []oracle.Record[oracle.Event] {
	clock := make([]int64, partsIn)
	for i := range clock {
		clock[i] = 900_000_000_000 + rng.Int64N(1000) // before the simulated clock, which starts in 2000
	}
	records, last := make([]oracle.Record[oracle.Event], 0, n), make([]oracle.Record[oracle.Event], partsIn)
	for i := range n {
		p := rng.Int32N(partsIn)
		r := oracle.Record[oracle.Event]{Partition: p, Value: oracle.Event{User: fmt.Sprintf("p%d-%d", p, rng.IntN(8)), N: int64(i)}}
		r.Key = fmt.Sprintf("k%d-%d", p, rng.IntN(4))
		r.Time = clock[p] - rng.Int64N(bound.Milliseconds()+1)
		switch { // guarantee the cases that expected requires
		case i > n/2 && i%20 == 0:
			r.Time -= (size + 4*bound).Milliseconds()
		case i%10 == 5 && last[p].Time != 0: // a session grows
			r.Value.User = last[p].Value.User
			r.Time = max(last[p].Time+gap.Milliseconds()/2, clock[p]-bound.Milliseconds())
		case rng.IntN(5) == 0:
			r.Value.User = fmt.Sprintf("all-%d", rng.IntN(4))
		}
		clock[p] = max(clock[p], r.Time) + rng.Int64N(300)
		records, last[p] = append(records, r), r
	}
	return records
}

// kafka encodes the input as Kafka records.
func kafka(records []oracle.Record[oracle.Event]) []*kgo.Record {
	list := make([]*kgo.Record, 0, len(records))
	for _, r := range records {
		value, err := in.Value.Append(nil, r.Value)
		if err != nil {
			panic(err)
		}
		list = append(list, &kgo.Record{
			Topic: in.Name, Partition: r.Partition, Key: []byte(r.Key), Value: value, Timestamp: time.UnixMilli(r.Time),
		})
	}
	return list
}

// expected returns the oracle's results by output topic. For update streams it includes every intermediate value.
func expected(records []oracle.Record[oracle.Event]) (map[string]oracle.History, error) {
	oracle.Carry(records, bound.Milliseconds())
	want := map[string]oracle.History{}
	want["echo"] = oracle.Lists(records, func(e oracle.Event) string { return strconv.FormatInt(e.N, 10) })
	users := make([]oracle.Record[oracle.Event], len(records))
	for i, r := range records {
		users[i] = r
		users[i].Key = r.Value.User
	}
	want["chains"] = oracle.Running(users, oracle.Chains)
	var late, lateVisits int
	want["views"], late = oracle.Tumbling(users, size.Milliseconds(), grace.Milliseconds(), oracle.Chains)
	want["views-final"] = want["views"].Last()
	var err error
	want["visits"], lateVisits, err = oracle.Sessions(users, gap.Milliseconds(), grace.Milliseconds(), oracle.Chains)
	want["visits-final"] = want["visits"].Last()
	if late == 0 || lateVisits == 0 || len(want["visits"]) < len(want["visits-final"])*5/4 {
		return nil, fmt.Errorf("the input covers too few cases: %d and %d late records, %d windows of %d sessions", late, lateVisits,
			len(want["visits"]), len(want["visits-final"]))
	}
	return want, err
}

// chains is the value serde of job's stores.
var chains, _ = serde.Default[oracle.Chain]()
