package streamtest_test

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/weirstream/weir/internal/dataflow/flow"
	"github.com/weirstream/weir/internal/test/kit/model"
	"github.com/weirstream/weir/state"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/streamtest"
	"github.com/weirstream/weir/watermark"
)

// TestModelOfTables applies random changes to two tables with optional TTLs and compares the output per key with
// package model.
func TestModelOfTables(t *testing.T) {
	for kind := range tableModels {
		t.Run(kind, func(t *testing.T) {
			runCases(t, 1000, func(seed uint64) randomCase { return newTableCase(seed, kind) })
		})
	}
}

// A tableModel defines an operation on two tables, for both the engine and the model.
type tableModel struct {
	build         func(l, r numberTable)
	rows          func(l, r model.Rows) map[string]string
	separateTasks bool // the inputs are in different sub-topologies
	foreignKey    bool
}

var tableModels = map[string]tableModel{
	"filter": {func(l, _ numberTable) { l.Filter(above10).Updates().To(out) },
		model.Mapped(func(n int64) (int64, bool) { return n, n > 10 }), true, false},
	"map": {func(l, _ numberTable) { l.Map(tenth).Updates().To(out) },
		model.Mapped(func(n int64) (int64, bool) { return n / 10, true }), true, false},
	"join":       {func(l, r numberTable) { l.Join(r, pairOf).Updates().To(words) }, model.JoinedRows(false, false), false, false},
	"left join":  {func(l, r numberTable) { l.LeftJoin(r, leftOf).Updates().To(words) }, model.JoinedRows(true, false), false, false},
	"outer join": {func(l, r numberTable) { l.OuterJoin(r, pairText).Updates().To(words) }, model.JoinedRows(true, true), false, false},
	"group of join": {func(l, r numberTable) { grouped(l.OuterJoin(r, sumOf)) },
		model.GroupedSums(lengthOf, model.ListOf), false, false},
	"foreign join": {func(l, r numberTable) { l.JoinForeign("joined", r, letter, pairOf).Updates().To(words) },
		model.Referring(letter, false), true, true},
	"left foreign join": {func(l, r numberTable) { l.LeftJoinForeign("joined", r, letter, leftOf).Updates().To(words) },
		model.Referring(letter, true), true, true},
	"count": {func(l, _ numberTable) { l.GroupBy("by", lengthOf).Count("counts").Updates().To(out) },
		model.Grouped(lengthOf, func(ns []int64) string { return fmt.Sprint(len(ns)) }), true, false},
	"reduce": {func(l, _ numberTable) { l.GroupBy("by", lengthOf).Reduce("sums", sum, minus).Updates().To(out) },
		model.Grouped(lengthOf, func(ns []int64) string { return fmt.Sprint(sumOfAll(ns)) }), true, false},
	"aggregate": {func(l, _ numberTable) { grouped(l) }, model.Grouped(lengthOf, model.ListOf), true, false},
}

func tenth(n int64) int64 { return n / 10 }

func lengthOf(n int64) string { return fmt.Sprintf("%d-digits", len(fmt.Sprint(n))) }

func sumOfAll(ns []int64) (s int64) {
	for _, n := range ns {
		s += n
	}
	return s
}

// grouped lists the values of every group. One that is removed and was never added
// stays in the list as a negative number.
func grouped(t numberTable) {
	put := func(ns []int64, n int64) []int64 { return slices.Sorted(slices.Values(append(slices.Clone(ns), n))) }
	take := func(ns []int64, n int64) []int64 {
		if i := slices.Index(ns, n); i >= 0 {
			return slices.Delete(slices.Clone(ns), i, i+1)
		}
		return put(ns, -1000-n)
	}
	t.GroupBy("by", lengthOf).Aggregate("lists", func() []int64 { return nil }, put, take).Map(model.ListOf).Updates().To(words)
}

// A tableCase is one random run of two topics.
type tableCase struct {
	seed       uint64
	kind       string
	partitions [2]int // may differ only for a foreign-key join
	setup      model.TableSetup
	events     []model.TableEvent
	runConfig
}

func newTableCase(seed uint64, kind string) tableCase {
	m, rng := tableModels[kind], rand.New(rand.NewPCG(seed, 29))
	one := func(of ...int64) int64 { return of[rng.IntN(len(of))] }
	c := tableCase{seed: seed, kind: kind, runConfig: newRunConfig(rng)}
	c.partitions[0] = 1 + rng.IntN(3)
	if c.partitions[1] = c.partitions[0]; m.foreignKey {
		c.partitions[1] = 1 + rng.IntN(3)
	}
	c.setup = model.TableSetup{Apart: m.separateTasks, TTL: [2]int64{one(0, 10, 1+rng.Int64N(40)), one(0, 10, 1+rng.Int64N(40))}}
	c.setup.SameKeys = slices.Contains([]string{"filter", "map", "join", "left join", "outer join"}, kind)
	if m.foreignKey { // right rows would expire by the watermarks of all left tasks
		c.setup.TTL[1] = 0
	}
	c.setup.Bounds = [2]int64{one(0, 0, rng.Int64N(15)), one(0, 0, rng.Int64N(15))}
	c.events = tableEvents(rng, c.partitions, false)
	return c
}

// tableEvents generates changes to two tables. If ordered is set, their timestamps increase.
func tableEvents(rng *rand.Rand, partitions [2]int, ordered bool) (events []model.TableEvent) {
	last := int64(0)
	for i := range 2 + rng.IntN(30) {
		if last += rng.Int64N(14) - 3; ordered {
			last += 4
		}
		e := model.TableEvent{Event: model.Event{ID: i, Key: aKey(rng.IntN(4)), Time: last}, Side: rng.IntN(2)}
		e.Value, e.Deleted = rng.Int64N(30), rng.IntN(4) == 0
		e.Partition = int(flow.Murmur2.Place([]byte(e.Key), int32(partitions[e.Side])))
		switch rng.IntN(16) {
		case 0, 1:
			e.Event = model.Event{Kind: model.Restart, ID: rng.IntN(rescale + 2)}
		case 2:
			e.Event = model.Event{Kind: model.Advance, Time: last}
		}
		events = append(events, e)
	}
	return events
}

// playTables applies events to the driver.
func playTables(d *streamtest.Driver, events []model.TableEvent) {
	for _, e := range events {
		switch e.Kind {
		case model.Record:
			d.SendRecord(bothSides[e.Side], number{Key: e.Key, Value: e.Value, Deleted: e.Deleted, Time: at(e.Time)})
		case model.Advance:
			d.Advance(at(e.Time))
		case model.Restart:
			restart(d, e.ID)
		}
	}
}

// sides returns a new topology and its two source streams.
func sides(s model.TableSetup) (top *stream.Topology, l, r numbers) {
	top = stream.New("app")
	bound := func(i int) stream.SourceOption { return stream.Watermarks(watermark.Bounded(millis(s.Bounds[i]))) }
	return top, top.Stream(in, bound(0)), top.Stream(other, bound(1))
}

// expiring materializes s as a table with a TTL in ms, or without one if ttl is 0.
func expiring(s numbers, name string, ttl int64) numberTable {
	if ttl == 0 {
		return s.ToTable(name)
	}
	return s.ToTable(name, state.TTL(millis(ttl)))
}

// check implements randomCase.
func (c tableCase) check(t testing.TB) string {
	return guarded(t, func(t testing.TB) string {
		top, l, r := sides(c.setup)
		tableModels[c.kind].build(expiring(l, "left", c.setup.TTL[0]), expiring(r, "right", c.setup.TTL[1]))
		d := streamtest.New(t, top, append(c.options(c.partitions[0], c.seed), streamtest.Partitions(c.partitions[1], other.Name))...)
		playTables(d, c.events)
		got, last := map[string][]string{}, map[string]string{}
		note := func(k, v string, deleted bool) {
			if last[k] = v; deleted {
				v = "deleted"
				delete(last, k)
			}
			got[k] = append(got[k], v)
		}
		for _, r := range ifWritten(d, out) {
			note(r.Key, fmt.Sprint(r.Value), r.Deleted)
		}
		for _, r := range ifWritten(d, words) {
			note(r.Key, r.Value, r.Deleted)
		}
		changes, end := model.Tables(c.setup, c.events, tableModels[c.kind].rows)
		var diff differences
		diff.compare("end", linesOf(last), linesOf(end))
		// Individual updates are deterministic only if every step commits and simultaneous expiries are not split
		// across workers.
		if c.commitEvery == 1 && c.closeStep == 0 && (!c.multipleWorkers() || c.setup.TTL == [2]int64{}) {
			for _, k := range slices.Sorted(maps.Keys(changes)) {
				diff.compare("changes of "+k, got[k], changes[k])
			}
			diff.compare("keys", slices.Sorted(maps.Keys(got)), slices.Sorted(maps.Keys(changes)))
		}
		return strings.Join(diff, "\n")
	})
}

// multipleWorkers reports whether the case ever runs with more than one worker.
func (c tableCase) multipleWorkers() bool {
	return c.workers > 1 || slices.ContainsFunc(c.events, func(e model.TableEvent) bool { return e.Kind == model.Restart && e.ID > rescale })
}

func linesOf(m map[string]string) (list []string) {
	for _, k := range slices.Sorted(maps.Keys(m)) {
		list = append(list, k+"="+m[k])
	}
	return list
}

// smaller implements randomCase.
func (c tableCase) smaller() []randomCase {
	return simpler(c, func(c *tableCase) *[]model.TableEvent { return &c.events },
		func(c *tableCase) { c.runConfig = simplest },
		func(c *tableCase) { c.runConfig = runConfig{commitEvery: c.commitEvery, workers: 1, cache: -1} },
		func(c *tableCase) { c.setup.TTL[0] = 0 },
		func(c *tableCase) { c.setup.TTL[1] = 0 },
		func(c *tableCase) { c.setup.Bounds = [2]int64{} },
	)
}

// describe implements randomCase.
func (c tableCase) describe() (uint64, string) {
	return c.seed, fmt.Sprintf("%s, %v partitions, %+v, %+v\n%s", c.kind, c.partitions, c.setup, c.runConfig, eventLines(c.events))
}

func eventLines(events []model.TableEvent) (text string) {
	for _, e := range events {
		text += e.String()
	}
	return text
}
