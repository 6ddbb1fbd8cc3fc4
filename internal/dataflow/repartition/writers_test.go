package repartition

import (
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

func report(offset int64, entries ...Progress) *kgo.Record {
	return &kgo.Record{
		Offset: offset, Timestamp: time.UnixMilli(offset), Value: ProgressRecord{Writers: entries}.Append(nil),
		Headers: []kgo.RecordHeader{{Key: flow.ControlHeader}},
	}
}

func reportOf(task, tasks int32, watermark int64) *kgo.Record {
	return report(0, Unordered(eventtime.Progress{Task: task, Tasks: tasks, Watermark: watermark}))
}

func TestReportOfMoreTasksIsRefusedUnlessTheirNumberVaries(t *testing.T) {
	w := NewWriters(WritersConfig{Count: 1, Watermark: 10})
	require.ErrorContains(t, w.Apply(reportOf(0, 3, 50)), "upstream task 0 reports a task count of 3, but the topology has 1")
	require.EqualValues(t, 10, w.Watermark())

	w = NewWriters(WritersConfig{Count: 1, CountVaries: true, Watermark: 10})
	require.NoError(t, w.Apply(reportOf(2, 3, 70)))
	require.NoError(t, w.Apply(reportOf(0, 3, 50)))
	require.EqualValues(t, 50, w.Watermark())
}

func TestWatermarkWaitsForTheTasksOfNewPartitions(t *testing.T) {
	w := NewWriters(WritersConfig{Count: 2, Watermark: 10})
	require.NoError(t, w.Apply(reportOf(0, 1, 30)))
	require.EqualValues(t, 10, w.Watermark())
	require.NoError(t, w.Apply(reportOf(1, 2, 20)))
	require.EqualValues(t, 20, w.Watermark())
}

// A naiveWriters has a row of its own for each writer.
type naiveWriters struct {
	rows      []Progress
	hasLane   []bool
	watermark int64
}

// raise takes the minimum over the active writers, or the maximum if all are idle. Only all writers together reach the end of the input.
func (n *naiveWriters) raise() {
	var all, active []int64
	for _, r := range n.rows {
		if all = append(all, r.Watermark); !r.Idle {
			active = append(active, r.Watermark)
		}
	}
	to := slices.Max(all)
	if len(active) > 0 {
		to = slices.Min(active)
	}
	if to != eventtime.Infinite || slices.Min(all) == eventtime.Infinite {
		n.watermark = max(n.watermark, to)
	}
}

func (n *naiveWriters) apply(entries []Progress) {
	for _, p := range entries {
		r := &n.rows[p.Task]
		r.Watermark, r.Order, r.Idle = max(r.Watermark, p.Watermark), p.Order, r.Idle && p.Idle
	}
	n.raise()
	for _, p := range entries {
		n.rows[p.Task].Idle = p.Idle
	}
	n.raise()
}

func (n *naiveWriters) add(e logEntry) {
	r := &n.rows[e.Writer]
	if r.Order, n.hasLane[e.Writer] = max(r.Order, e.Time), true; !r.Idle {
		r.Watermark = max(r.Watermark, e.Time-1)
		n.raise()
	}
}

func (n *naiveWriters) awaited() (writer int32, from int64) {
	from = eventtime.Infinite
	for i, r := range n.rows {
		if !n.hasLane[i] && r.Order < from {
			writer, from = int32(i), r.Order
		}
	}
	return writer, from
}

// randomReport lists every second, third or single writer, as a worker does. They report one of two values.
func randomReport(rng *rand.Rand, writers int32, now int64) (entries []Progress) {
	var values [2]Progress
	for i := range values {
		values[i] = Progress{Order: now + rng.Int64N(5)}
		values[i].Tasks, values[i].Watermark, values[i].Idle = writers, now-rng.Int64N(20), rng.IntN(3) == 0
		if rng.IntN(40) == 0 {
			values[i] = Unordered(eventtime.Progress{Tasks: writers, Watermark: eventtime.Infinite})
		}
	}
	stride := 1 + rng.Int32N(min(3, writers))
	for task := rng.Int32N(stride); task < writers; task += stride {
		p := values[rng.IntN(10)/9]
		p.Task = task
		entries = append(entries, p)
	}
	return entries
}

func TestSharedRowsAnswerAsSeparateOnesDo(t *testing.T) {
	for seed := range uint64(120) {
		rng := rand.New(rand.NewPCG(seed, 0))
		count := []int32{1, 2, 3, 7, 131, 1024}[seed%6]
		w := newWriters(count)
		lanes := NewLanes(spill.NewPool("", 0), "topic", 0, w, Start)
		model := naiveWriters{hasLane: make([]bool, count), watermark: eventtime.None}
		model.rows = slices.Repeat([]Progress{Unordered(eventtime.Progress{Watermark: eventtime.None})}, int(count))
		for now := range int64(60) {
			switch writer := rng.Int32N(count); {
			case rng.IntN(3) == 0:
				entries := randomReport(rng, count, now)
				require.NoError(t, w.Apply(report(now, entries...)))
				model.apply(entries)
			case lanes.Len() > 0 && rng.IntN(2) == 0:
				next, _ := lanes.Next(now, false)
				require.NoError(t, lanes.Pop(next.Writer))
				model.hasLane[next.Writer] = false
			case !model.hasLane[writer]:
				e := logEntry{Rank: Rank{Time: now, Writer: writer, Offset: now}}
				_, err := lanes.Add(e.record())
				require.NoError(t, err)
				model.add(e)
			}
			require.Equal(t, model.watermark, w.Watermark(), "seed %d, step %d", seed, now)
			wantWriter, wantFrom := model.awaited()
			writer, from, isAwaited := w.awaitedBy(eventtime.Infinite)
			require.Equal(t, wantFrom != eventtime.Infinite, isAwaited, "seed %d, step %d", seed, now)
			require.True(t, !isAwaited || writer == wantWriter && from == wantFrom, "seed %d, step %d", seed, now)
		}
	}
}
