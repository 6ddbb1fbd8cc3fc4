package repartition

import (
	"fmt"
	"math/rand/v2"
	"runtime"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/weirstream/weir/internal/data/eventtime"
	"github.com/weirstream/weir/internal/dataflow/spill"
)

func liveHeap() int64 {
	var stats runtime.MemStats
	runtime.GC()
	runtime.GC() // the first only moves the contents of each sync.Pool to its victim cache
	runtime.ReadMemStats(&stats)
	return int64(stats.HeapAlloc)
}

// This memory is outside all budgets, and grows with the square of the partition count. The sizing guide relies on these limits.
func TestBytesPerWriterAndReader(t *testing.T) {
	const writers, readers = 1024, 64
	pool := spill.NewPool("", 0)
	before := liveHeap()
	requireAtMost := func(limit int64, what string) {
		perPair := (liveHeap() - before - pool.Bytes()) / (writers * readers)
		t.Logf("%s: %d bytes", what, perPair)
		require.LessOrEqual(t, perPair, limit, what)
	}
	var tables [readers]*Writers
	for i := range tables {
		tables[i] = newWriters(writers)
	}
	requireAtMost(11, "watermarks")
	var all [readers]*Lanes
	for i := range all {
		all[i] = NewLanes(pool, "topic", 0, tables[i], Start)
	}
	requireAtMost(15, "with empty lanes")
	fill := func(lanes *Lanes, ms int64) {
		for w := range int32(writers) {
			_, err := lanes.Add(logEntry{Rank: Rank{Time: ms, Writer: w, Offset: ms*writers + int64(w)}}.record())
			require.NoError(t, err)
		}
	}
	for _, lanes := range all {
		fill(lanes, 1)
		for w := range int32(writers) {
			require.NoError(t, lanes.Pop(w))
		}
	}
	requireAtMost(70, "with emptied lanes")
	var entries []Progress
	for w := range int32(writers) {
		entries = append(entries, Progress{Progress: eventtime.Progress{Task: w, Tasks: writers, Watermark: 1}, Order: 2})
	}
	for _, w := range tables {
		require.NoError(t, w.Apply(report(0, entries...)))
	}
	requireAtMost(20, "after the next report")
	for _, lanes := range all {
		fill(lanes, 2)
	}
	requireAtMost(200, "with a record in each lane")
	for _, lanes := range all {
		require.NoError(t, lanes.Pop(0)) // leaves a spare queue
		lanes.Close()
	}
	require.Zero(t, pool.Bytes())
	runtime.KeepAlive(tables)
}

func TestParseProgressReusesItsBuffer(t *testing.T) {
	entries := make([]Progress, 1024)
	for i := range entries {
		entries[i].Task, entries[i].Tasks = int32(i), int32(len(entries))
	}
	value := ProgressRecord{Writers: entries}.Append(nil)
	var record ProgressRecord
	require.Zero(t, testing.AllocsPerRun(10, func() { record, _ = ParseProgress(value, record.Writers) }))
	require.Equal(t, entries, record.Writers)
}

func BenchmarkLanes(b *testing.B) {
	for _, writers := range []int32{1, 4, 25, 1024} {
		b.Run(fmt.Sprint(writers, " writers"), func(b *testing.B) {
			b.ReportAllocs()
			lanes, r := NewLanes(spill.NewPool("", 0), "topic", 0, newWriters(writers), Start), logEntry{}.record()
			header := r.Headers[0]
			for ; b.Loop(); r.Offset++ {
				header.Value = Stamp{Writer: rand.Int32N(writers), Order: r.Offset, Watermark: r.Offset}.Append(header.Value[:0], 0)
				r.Headers[0] = header
				_, err := lanes.Add(r)
				for err == nil && r.Offset%256 == 0 && lanes.Len() > 0 {
					next, _ := lanes.Next(r.Offset, false)
					err = lanes.Pop(next.Writer)
				}
				if err != nil {
					b.Fatal(err)
				}
			}
		})
	}
}
