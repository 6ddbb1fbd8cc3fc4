package repartition

import (
	"cmp"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/internal/data/eventtime"
	"github.com/weirstream/weir/internal/dataflow/flow"
	"github.com/weirstream/weir/internal/dataflow/spill"
)

// A logEntry is a data record, or a report of its writer.
type logEntry struct {
	Rank
	isReport, isUnstamped bool
}

func (e logEntry) record() *kgo.Record {
	var stamp []byte
	if !e.isUnstamped {
		stamp = Stamp{Writer: e.Writer, Order: e.Time, Watermark: e.Time - 1}.Append(nil, e.Time)
	}
	key, value := flow.FirstHeader(nil, stamp, e.Time, e.Time-1)
	return &kgo.Record{
		Offset: e.Offset, Timestamp: time.UnixMilli(e.Time), Value: fmt.Append(nil, e.Offset),
		Headers: []kgo.RecordHeader{{Key: key, Value: value}},
	}
}

// randomLog interleaves writers in runs, as commits do. If disorderly, they also restart lower, claim to have caught up, or omit stamps.
func randomLog(rng *rand.Rand, writers int32, disorderly bool) (log []logEntry) {
	times := make([]int64, writers)
	add := func(e logEntry) {
		e.Offset = int64(len(log))
		log = append(log, e)
	}
	for range 40 {
		w := rng.Int32N(writers)
		if disorderly && rng.IntN(8) == 0 {
			times[w] /= 2
		}
		for range rng.IntN(12) {
			times[w] += rng.Int64N(3)
			add(logEntry{Rank: Rank{Time: times[w], Writer: w}, isUnstamped: disorderly && rng.IntN(100) == 0})
		}
		report := logEntry{Rank: Rank{Time: times[w], Writer: w}, isReport: true}
		if disorderly && rng.IntN(4) == 0 {
			report.Time = eventtime.Infinite
		}
		add(report)
	}
	for w := range writers {
		add(logEntry{Rank: Rank{Time: eventtime.Infinite, Writer: w}, isReport: true})
	}
	return log
}

func newWriters(n int32) *Writers {
	return NewWriters(WritersConfig{Count: n, Watermark: eventtime.None})
}

// A reader drives Lanes as a task does.
type reader struct {
	t       *testing.T
	log     []logEntry
	pool    *spill.Pool
	writers int32
	lanes   *Lanes
	read    int64
	done    []Rank
}

// restart commits and opens new lanes. It checks that the position alone tells which records were processed.
func (r *reader) restart() {
	at := Start
	if r.lanes != nil {
		at.Read, at.Cut = r.lanes.Position(r.read)
		if r.lanes.Len() > 0 {
			r.read, _ = r.lanes.Oldest()
		}
		r.lanes.Close()
	}
	at, err := ParsePosition(at.Encode())
	require.NoError(r.t, err)
	for _, e := range r.log {
		if !e.isReport && slices.Contains(r.done, e.Rank) != (e.Offset < r.read || at.Processed(e.record())) {
			r.t.Fatalf("offset %d and %+v misjudge %+v", r.read, at, e)
		}
	}
	r.lanes = NewLanes(r.pool, "topic", 0, newWriters(r.writers), at)
	r.lanes.writers.AwaitAll()
}

func (r *reader) readOn() {
	if r.read == int64(len(r.log)) { // writers repeat their reports
		var all []Progress
		for w := range r.writers {
			all = append(all, Unordered(eventtime.Progress{Task: w}))
		}
		r.lanes.writers.applyToOrder(all, true)
		return
	}
	e := r.log[r.read]
	if e.isReport {
		r.lanes.writers.applyToOrder([]Progress{{Progress: eventtime.Progress{Task: e.Writer}, Order: e.Time}}, true)
	} else if taken, err := r.lanes.Add(e.record()); !taken || err != nil {
		require.NoError(r.t, err)
		return
	}
	r.read++
}

// readAll returns the records in the order of their processing, with restarts and reading ahead at random.
func (r *reader) readAll(rng *rand.Rand) []Rank {
	for r.restart(); ; {
		switch next, state := r.lanes.Next(r.read, true); {
		case state == Exhausted && r.read == int64(len(r.log)):
			return r.done
		case rng.IntN(len(r.log)) == 0 || state == InLane && rng.IntN(40) == 0:
			r.restart()
		case state == Exhausted || state == Awaited || !r.lanes.HasRefused() && rng.IntN(3) == 0:
			r.readOn()
		case state == InLog:
			r.done = append(r.done, r.log[r.read].Rank)
			r.lanes.Pass()
			r.read++
		default:
			rec, err := r.lanes.Peek(next.Writer)
			require.NoError(r.t, err)
			require.Equal(r.t, fmt.Sprint(next.Offset), string(rec.Value))
			r.done = append(r.done, next)
			require.NoError(r.t, r.lanes.Pop(next.Writer))
		}
	}
}

func eachRandomLog(t *testing.T, disorderly bool, check func(seed uint64, written, processed []Rank)) {
	pool := spill.NewPool(t.TempDir(), 4<<10)
	defer pool.Close()
	for seed := range uint64(60) {
		rng := rand.New(rand.NewPCG(seed, 0))
		r := reader{t: t, pool: pool, writers: []int32{1, 2, 3, 7, 131, 1024}[seed%6]}
		r.log = randomLog(rng, r.writers, disorderly)
		var written []Rank
		for _, e := range r.log {
			if !e.isReport {
				written = append(written, e.Rank)
			}
		}
		check(seed, written, r.readAll(rng))
	}
	require.Positive(t, pool.SpilledTotal())
}

func TestLanesMergeByRankAcrossRestarts(t *testing.T) {
	eachRandomLog(t, false, func(seed uint64, written, processed []Rank) {
		slices.SortStableFunc(written, func(a, b Rank) int { return cmp.Or(cmp.Compare(a.Time, b.Time), cmp.Compare(a.Writer, b.Writer)) })
		require.Equal(t, written, processed, "seed %d", seed)
	})
}

func TestRecordsOutOfOrderAreProcessedOnceInTheOrderOfTheirWriter(t *testing.T) {
	byWriter := func(a, b Rank) int { return cmp.Compare(a.Writer, b.Writer) }
	eachRandomLog(t, true, func(seed uint64, written, processed []Rank) {
		slices.SortStableFunc(written, byWriter)
		slices.SortStableFunc(processed, byWriter)
		require.Equal(t, written, processed, "seed %d", seed)
	})
}

func TestLaneKeepsNullsAndHeadersOfAnUnexpectedWriter(t *testing.T) {
	lanes := NewLanes(spill.NewPool("", 0), "topic", 3, newWriters(2), Start)
	for i, field := range [][]byte{nil, {}, []byte("text")} {
		r := logEntry{Rank: Rank{Time: 5, Writer: 9, Offset: int64(i)}}.record()
		r.Topic, r.Partition, r.LeaderEpoch, r.Key, r.Value = "topic", 3, -1, field, field
		r.Headers = append(r.Headers, kgo.RecordHeader{Key: string(field), Value: field})
		_, err := lanes.Add(r)
		require.NoError(t, err)
		got, err := lanes.Peek(9)
		require.NoError(t, err)
		require.Equal(t, r, got)
		require.Equal(t, kgo.RecordHeader{Key: flow.CarriedHeader, Value: eventtime.AppendCarried(nil, 5, 4)}, got.Headers[0])
		require.NoError(t, lanes.Pop(9))
	}
}

func TestReportFromBeforeAnOutageReleasesOnlyTheRecordsBeforeIt(t *testing.T) {
	lanes := NewLanes(spill.NewPool("", 0), "topic", 0, newWriters(2), Start)
	lanes.writers.AwaitAll()
	add := func(ms int64) {
		_, err := lanes.Add(logEntry{Rank: Rank{Time: ms, Writer: 1, Offset: ms}}.record())
		require.NoError(t, err)
	}
	requireNext := func(ms int64, want State) {
		_, state := lanes.Next(100, true)
		require.Equal(t, want, state)
		_, awaitsWatermark := lanes.Holder(5, ms)
		require.Equal(t, want == Awaited, awaitsWatermark)
	}
	add(10)
	requireNext(10, Awaited)
	lanes.writers.applyToOrder([]Progress{Unordered(eventtime.Progress{})}, false)
	add(20)
	requireNext(10, InLane)
	require.NoError(t, lanes.Pop(1))
	requireNext(20, Awaited)
}

func TestOnlyACurrentReportEndsTheWaitForAWriter(t *testing.T) {
	lanes := NewLanes(spill.NewPool("", 0), "topic", 0, newWriters(1), Start)
	lanes.writers.AwaitAll()
	lanes.writers.applyToOrder([]Progress{Unordered(eventtime.Progress{})}, false)
	_, state := lanes.Next(1, true)
	require.Equal(t, Awaited, state)
	lanes.writers.applyToOrder([]Progress{Unordered(eventtime.Progress{})}, true)
	_, state = lanes.Next(2, true)
	require.Equal(t, Exhausted, state)
}
