package streamtest_test

import (
	"errors"
	"fmt"
	"maps"
	"math"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/weirstream/weir/state"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/streamtest"
	"github.com/weirstream/weir/watermark"
)

// A tally sums the values of each key in a task-level map and emits the sums every 10 ms.
type tally struct {
	sums  *state.Map[string, int64]
	known *state.Value[int64]
}

func tallies(opts ...stream.SourceOption) *stream.Topology {
	top := stream.New("app")
	top.Stream(in, opts...).Process("tally", func(op *stream.Operator) *tally {
		t := &tally{sums: op.TaskMap[string, int64]("sums"), known: op.Value[int64]("known")}
		op.Schedule("tell", millis(10), t.emitSums)
		return t
	}).To(out)
	return top
}

// Process adds the value to its key's sum and decrements the preceding key's sum.
func (t *tally) Process(_ *stream.Context[int64], r stream.Record[string, int64]) error {
	n, _ := t.known.Get()
	t.known.Set(n + 1)
	sum, _ := t.sums.Get(r.Key)
	t.sums.Put(r.Key, sum+r.Value)
	if r.Value == 13 {
		return errors.New("unlucky")
	}
	for before, has := range t.sums.Range().Before(r.Key).Backward().All() {
		t.sums.Put(before, has-1)
		break
	}
	return nil
}

func (t *tally) emitSums(ctx *stream.TaskContext[string, int64], _ time.Time) error {
	for key, sum := range t.sums.All() {
		if sum < 0 {
			ctx.Delete(key)
		} else {
			ctx.Emit(key, sum)
		}
		t.sums.Delete(key)
	}
	return nil
}

// A tallyModel is the reference model of tally for one partition.
type tallyModel struct {
	sums      map[string]int64
	next      int64 // next firing time; 0 before the first record
	watermark int64
	out       []string
}

func (m *tallyModel) record(key string, n, ms, bound int64) {
	if m.next == 0 {
		m.next = ms - ms%10 + 10
	}
	if n != 13 { // 13 fails and is rolled back
		m.sums[key] += n
		keys := slices.Sorted(maps.Keys(m.sums))
		if i := slices.Index(keys, key); i > 0 {
			m.sums[keys[i-1]]--
		}
	}
	m.watermark = max(m.watermark, ms-bound)
	m.fire(m.next + (m.watermark-m.next)/10*10)
}

func (m *tallyModel) fire(at int64) {
	if m.next == 0 || m.watermark < m.next {
		return
	}
	for _, key := range slices.Sorted(maps.Keys(m.sums)) {
		text := fmt.Sprintf("%s=%d @%d", key, m.sums[key], at)
		if m.sums[key] < 0 {
			text = fmt.Sprintf("%s deleted @%d", key, at)
		}
		m.out = append(m.out, text)
	}
	clear(m.sums)
	m.next = at + 10
}

// TestModelOfSchedules compares schedules and task-level maps with a model, under random crashes, rescaling and commit
// timing.
func TestModelOfSchedules(t *testing.T) {
	for seed := range uint64(300) {
		rng := rand.New(rand.NewPCG(seed, 21))
		p, partitions, bound := newRunConfig(rng), 1+rng.IntN(3), rng.Int64N(12)
		d := streamtest.New(t, tallies(stream.OnError(stream.Skip()), stream.Watermarks(watermark.Bounded(millis(bound)))),
			p.options(partitions, seed)...)
		models := make([]*tallyModel, partitions)
		for i := range models {
			models[i] = &tallyModel{sums: map[string]int64{}, watermark: math.MinInt64}
		}
		last := int64(1)
		for range 1 + rng.IntN(30) {
			if rng.IntN(8) == 0 {
				restart(d, rng.IntN(rescale+4))
			}
			last = max(1, last+rng.Int64N(15)-4)
			on, n := rng.IntN(partitions), rng.Int64N(14)
			key := fmt.Sprintf("%d%c", on, 'a'+rune(rng.IntN(4)))
			origin := stream.Origin{Topic: "in", Partition: int32(on)}
			d.SendRecord(in, stream.Record[string, int64]{Key: key, Value: n, Time: at(last), Origin: origin})
			models[on].record(key, n, last, bound)
		}
		require.Equal(t, tallied(models), byPartition(d), "seed %d", seed)
		for _, m := range models {
			m.out, m.watermark = nil, math.MaxInt64
			m.fire(m.next)
		}
		d.Finish()
		require.Equal(t, tallied(models), byPartition(d), "seed %d, at the end", seed)
	}
}

func tallied(models []*tallyModel) []string {
	list := []string{}
	for _, m := range models {
		list = append(list, m.out...)
	}
	return list
}

func byPartition(d *streamtest.Driver) []string {
	list := plain(d.Received(out))
	slices.SortStableFunc(list, func(a, b string) int { return strings.Compare(a[:1], b[:1]) })
	return list
}

// A history processor emits a key's values from the 10 ms before each record, and the latest earlier value. Records may
// be out of order.
type history struct{ values *state.Series[int64] }

func histories() *stream.Topology {
	top := stream.New("app")
	top.Stream(in, stream.Watermarks(watermark.Bounded(millis(5)))).Process("history", func(op *stream.Operator) *history {
		return &history{op.Series[int64]("values", millis(20))}
	}).To(words)
	return top
}

func (h *history) Process(ctx *stream.Context[string], r stream.Record[string, int64]) error {
	if r.Deleted {
		var all []string
		for at, v := range h.values.All() {
			all = append(all, fmt.Sprintf("%d:%d", at.UnixMilli(), v))
		}
		ctx.Emit(strings.Join(all, " "))
		return nil
	}
	var near []string
	for _, v := range h.values.Range().From(r.Time.Add(-millis(10))).Before(r.Time).All() {
		near = append(near, fmt.Sprint(v))
	}
	at, v, ok := h.values.Latest(r.Time)
	before := "nothing"
	if ok {
		before = fmt.Sprintf("%d @%d", v, at.UnixMilli())
	}
	kept := h.values.Put(r.Time, r.Value)
	ctx.Emit(fmt.Sprintf("near %v, before %s, kept %v", near, before, kept))
	return nil
}
