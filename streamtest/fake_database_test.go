package streamtest_test

import (
	"errors"
	"iter"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/weirstream/weir/serde"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/streamtest"
	"github.com/weirstream/weir/window"
)

var readings = stream.NewTopic("readings", serde.String, serde.Int64)

// The database receives each result exactly once, despite crashes and lost responses.
func TestDatabase(t *testing.T) {
	streamtest.Variants(t, func(t *testing.T, vary streamtest.Option) {
		db := streamtest.NewDatabase[string, int64]()
		lost := 0
		db.After = func([]stream.Record[string, int64]) error {
			if lost++; lost%3 == 0 {
				return errors.New("the connection broke")
			}
			return nil
		}
		top := stream.New("app")
		top.Stream(readings, noDisorder).GroupByKey().Windowed(window.Tumbling(time.Minute)).
			Reduce("sums", func(a, b int64) int64 { return a + b }).Final().
			Into("minutes", db)
		d := streamtest.New(t, top, vary)
		at := time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC)
		for i := range 10 {
			d.Send(readings, "a", int64(i), at.Add(time.Duration(i)*20*time.Second))
		}
		d.Advance(at.Add(time.Hour))
		var sums []int64
		for i, r := range db.Records() {
			require.Equal(t, at.Add(time.Duration(i)*time.Minute), r.Window.Start())
			require.Equal(t, r.Window.End().Add(-time.Millisecond), r.Time)
			sums = append(sums, r.Value)
		}
		require.Equal(t, []int64{3, 12, 21, 9}, sums)
	})
}

func TestDatabaseBatchesKeepTheirSizeAndDoNotWait(t *testing.T) {
	streamtest.Variants(t, func(t *testing.T, vary streamtest.Option) {
		db, writes := streamtest.NewDatabase[string, int64](), 0
		db.After = func(records []stream.Record[string, int64]) error {
			require.LessOrEqual(t, len(records), 3)
			if writes++; writes%2 == 0 {
				return errors.New("the connection broke")
			}
			return nil
		}
		want := []int64{0, 1, 2, 3, 4, 5, 6, 7, 8, 9}
		top := stream.New("app")
		top.Stream(readings).FlatMap(func(int64) iter.Seq[int64] { return slices.Values(want) }).Into("rows", db, stream.Batches(3, time.Hour))
		streamtest.New(t, top, vary).Send(readings, "a", 1, time.UnixMilli(1))
		var stored []int64
		for _, r := range db.Records() {
			stored = append(stored, r.Value)
		}
		require.Equal(t, want, stored)
	})
}

// Null and empty keys and values, headers and negative timestamps reach the database unchanged.
func TestDatabasePreservesRecords(t *testing.T) {
	db := streamtest.NewDatabase[[]byte, []byte]()
	top := stream.New("app")
	raw := stream.NewTopic("raw", serde.Bytes, serde.Bytes)
	top.Stream(raw).Into("rows", db)
	d := streamtest.New(t, top)
	headers := stream.Headers{{Key: "h", Value: []byte("1")}, {Key: "none"}}
	d.SendRecord(raw, stream.Record[[]byte, []byte]{Key: []byte("k"), Value: []byte("v"), Time: time.UnixMilli(7), Headers: headers})
	d.SendBytes("raw", 0, []byte{}, []byte{}, time.UnixMilli(-8))
	d.SendBytes("raw", 0, nil, nil, time.UnixMilli(0))
	origin := func(offset int64) stream.Origin { return stream.Origin{Topic: "raw", Offset: offset} }
	require.Equal(t, []stream.Record[[]byte, []byte]{
		{Key: []byte("k"), Value: []byte("v"), Time: time.UnixMilli(7).UTC(), Headers: headers, Origin: origin(0)},
		{Key: []byte{}, Value: []byte{}, Time: time.UnixMilli(-8).UTC(), Headers: stream.Headers{}, Origin: origin(1)},
		{Deleted: true, Time: time.UnixMilli(0).UTC(), Headers: stream.Headers{}, Origin: origin(2)},
	}, db.Records())
}

// A rejected record is isolated from its batch, retried individually and passed to the error policy.
func TestDatabaseRejectionAppliesErrorPolicy(t *testing.T) {
	for _, c := range []struct {
		name       string
		policy     stream.ErrorPolicy
		rejections int // number of individual attempts that fail
		stored     []int64
		letters    int
	}{
		{"skip", stream.Skip(), 1, []int64{0, 1, 2, 4, 5}, 0},
		{"dead letter", stream.DeadLetter("dead"), 1, []int64{0, 1, 2, 4, 5}, 1},
		{"retries exhausted", stream.Skip().Retry(2, time.Second), 3, []int64{0, 1, 2, 4, 5}, 0},
		{"retry", stream.Fail().Retry(3, time.Second), 3, []int64{0, 1, 2, 3, 4, 5}, 0},
	} {
		t.Run(c.name, func(t *testing.T) {
			db, alone := streamtest.NewDatabase[string, int64](), 0
			db.Before = func(records []stream.Record[string, int64]) error {
				bad := slices.ContainsFunc(records, func(r stream.Record[string, int64]) bool { return r.Value == 3 })
				if bad && len(records) == 1 {
					alone++
				}
				if bad && alone <= c.rejections {
					return stream.Permanent(errors.New("three is taken"))
				}
				return nil
			}
			top := stream.New("app")
			top.Stream(readings, stream.OnError(c.policy)).Into("rows", db)
			d := streamtest.New(t, top, streamtest.CommitEvery(1000))
			for i := range int64(6) {
				d.Send(readings, "a", i, time.UnixMilli(i))
			}
			var stored []int64
			for _, r := range db.Records() {
				stored = append(stored, r.Value)
			}
			require.Equal(t, c.stored, stored)
			letters := d.ReceivedBytes("dead")
			require.Len(t, letters, c.letters)
			if c.letters > 0 {
				require.Equal(t, "app-rows-changelog", string(letters[0].Headers.Get("weir.dlq.topic")))
			}
			if len(stored) < 6 {
				require.Equal(t, map[streamtest.Drop]int64{{Operator: "rows", Reason: "failed"}: 1}, d.Drops())
			}
		})
	}
}

func TestDatabaseRejectionStopsAppByDefault(t *testing.T) {
	db := streamtest.NewDatabase[string, int64]()
	db.Before = func([]stream.Record[string, int64]) error { return stream.Permanent(errors.New("no")) }
	top := stream.New("app")
	top.Stream(readings).Into("rows", db)
	d := streamtest.New(t, top)
	err := d.Fails(func() { d.Send(readings, "a", 1, time.UnixMilli(1)) })
	require.ErrorContains(t, err, `operator rows: app-rows-changelog, partition 0, offset 0: `)
	require.ErrorContains(t, err, "no; this record is already in the sink's log topic")
	require.ErrorContains(t, err, "OnError(stream.Skip()) or DeadLetter") // TestDatabaseRejectionAppliesErrorPolicy applies it
}

// A test reads a real database without the driver's knowledge, so every call must leave it up to date.
func TestDatabaseHasCommittedOutputAfterEveryCall(t *testing.T) {
	for seed := range uint64(20) {
		db, stored := streamtest.NewDatabase[string, int64](), 0
		db.After = func(records []stream.Record[string, int64]) error {
			stored += len(records)
			return nil
		}
		top := stream.New("app")
		top.Stream(readings).Into("rows", db)
		d := streamtest.New(t, top, streamtest.CommitEvery(2), streamtest.CrashEvery(1), streamtest.Seed(seed))
		for i, commit := range []func(){
			d.Finish,
			func() { d.Advance(time.UnixMilli(100)) },
			func() { d.Sleep(time.Second) },
			func() { d.Rescale(2) },
			func() { d.Drops() },
			func() { d.Backlog(func() {}) },
		} {
			d.Send(readings, "a", int64(i), time.UnixMilli(int64(i)))
			commit()
			require.Equal(t, i+1, stored, "seed %d, call %d", seed, i)
		}
	}
}
