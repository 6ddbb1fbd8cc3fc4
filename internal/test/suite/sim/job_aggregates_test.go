package sim

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"strconv"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/internal/data/windowdef"
	"github.com/weirstream/weir/internal/test/kit/verify/oracle"
	"github.com/weirstream/weir/serde"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/watermark"
	"github.com/weirstream/weir/window"
)

// chainTimes holds the event-time parameters of chainsJob, in milliseconds.
type chainTimes struct{ bound, size, windowGrace, gap, sessionGrace int64 }

// chainsJob echoes its source, then repartitions it into an aggregate, tumbling windows and sessions.
func chainsJob(rng *rand.Rand, n int) job {
	t := chainTimes{
		bound: pick[int64](rng, 0, 500, 2000), size: pick[int64](rng, 1000, 10_000), windowGrace: pick[int64](rng, 0, 1000),
		gap: pick[int64](rng, 200, 500), sessionGrace: 1000,
	}
	in, parts := stream.NewTopic("in", serde.String, serde.JSON[oracle.Event]()), 1+rng.IntN(3)
	views := window.Tumbling(millis(t.size)).Grace(millis(t.windowGrace))
	visits := window.Gap(millis(t.gap)).Grace(millis(t.sessionGrace))
	top := func() *stream.Topology {
		top := stream.New("job")
		events := top.Stream(in, stream.Watermarks(watermark.Bounded(millis(t.bound))))
		events.MapRecord(func(r stream.Record[string, oracle.Event]) string { return strconv.FormatInt(r.Value.N, 10) }).To(text("echo"))
		users := events.GroupBy("by-user", oracle.Event.ByUser)
		users.Aggregate("chains", oracle.NoChain, oracle.Chain.Add).Updates().Map(oracle.Chain.String).To(text("chains"))
		perWindow := users.Windowed(views).Aggregate("views", oracle.NoChain, oracle.Chain.Add)
		withWindow(perWindow.Updates()).To(text("views"))
		withWindow(perWindow.Final()).To(text("views-final"))
		perVisit := users.Sessions(visits).Aggregate("visits", oracle.NoChain, oracle.Chain.Add, oracle.Chain.Merge)
		withWindow(perVisit.Updates()).To(text("visits"))
		withWindow(perVisit.Final()).To(text("visits-final"))
		return top
	}
	events := chainEvents(rng, n, parts, t)
	sinks := map[string]int32{}
	for _, name := range []string{"echo", "chains", "views", "views-final", "visits", "visits-final"} {
		sinks[name] = int32(1 + rng.IntN(2))
	}
	return job{
		top: top, sources: map[string]int32{in.Name: int32(parts)}, sinks: sinks, input: chainRecords(in, events),
		closes: map[string]func(int64) int64{"views": windowdef.Fixed(views).ClosesAt, "visits": windowdef.Session(visits).ClosesAt},
		check:  func(got map[string]oracle.History) error { return checkChains(events, t, got) },
	}
}

func withWindow(s stream.Stream[string, oracle.Chain]) stream.Stream[string, string] {
	return s.Map(oracle.Chain.String).SelectKeyRecord(func(r stream.Record[string, string]) string {
		return oracle.Key(r.Key, r.Window.StartMs(), r.Window.EndMs())
	})
}

// chainEvents generates n records. Some users stay on one partition and others span all. Most records are within the
// out-of-order bound; some are late.
func chainEvents(rng *rand.Rand, n, parts int, t chainTimes) []oracle.Record[oracle.Event] {
	clock := make([]int64, parts)
	for i := range clock {
		clock[i] = epoch + rng.Int64N(1000)
	}
	records := make([]oracle.Record[oracle.Event], 0, n)
	for i := range n {
		p := rng.IntN(parts)
		r := oracle.Record[oracle.Event]{Partition: int32(p), Value: oracle.Event{User: fmt.Sprintf("p%d-%d", p, rng.IntN(6)), N: int64(i)}}
		r.Key = fmt.Sprintf("k%d-%d", p, rng.IntN(4))
		r.Time = clock[p] - rng.Int64N(t.bound+1)
		if rng.IntN(20) == 0 && clock[p] > epoch+30_000 {
			r.Time -= t.size + 4*t.bound + 4000
		}
		if rng.IntN(5) == 0 {
			r.Value.User = fmt.Sprintf("all-%d", rng.IntN(4))
		}
		clock[p] = max(clock[p], r.Time) + rng.Int64N(600)
		records = append(records, r)
	}
	return records
}

func chainRecords(in stream.Topic[string, oracle.Event], events []oracle.Record[oracle.Event]) []*kgo.Record {
	list := make([]*kgo.Record, 0, len(events))
	for _, e := range events {
		value, err := in.Value.Append(nil, e.Value)
		if err != nil {
			panic(err)
		}
		list = append(list, record(in.Name, int(e.Partition), e.Key, string(value), e.Time))
	}
	return list
}

// checkChains compares the sinks with the oracle.
func checkChains(records []oracle.Record[oracle.Event], t chainTimes, got map[string]oracle.History) error {
	oracle.Carry(records, t.bound)
	users := make([]oracle.Record[oracle.Event], len(records))
	for i, r := range records {
		users[i] = r
		users[i].Key = r.Value.User
	}
	views, _ := oracle.Tumbling(users, t.size, t.windowGrace, oracle.Chains)
	visits, _, err := oracle.Sessions(users, t.gap, t.sessionGrace, oracle.Chains)
	if err != nil {
		return err
	}
	alone := func(k string) bool { return !oracle.IsShared(k) } // intermediate sessions depend on how partitions interleave
	var errs []error
	for _, c := range []struct {
		topic string
		err   error
	}{
		{"echo", oracle.Lists(records, func(e oracle.Event) string { return strconv.FormatInt(e.N, 10) }).Same(got["echo"])},
		{"chains", oracle.Running(users, oracle.Chains).Coalesced(got["chains"])},
		{"views", views.Coalesced(got["views"])},
		{"views-final", views.Last().Same(got["views-final"])},
		{"visits", visits.Last().Same(got["visits"].Last())},
		{"visits", visits.Only(alone).Coalesced(got["visits"].Only(alone))},
		{"visits-final", visits.Last().Same(got["visits-final"])},
	} {
		if c.err != nil {
			errs = append(errs, fmt.Errorf("%s: %w", c.topic, c.err))
		}
	}
	return errors.Join(errs...)
}
