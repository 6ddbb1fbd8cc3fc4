package streamtest

import (
	"errors"
	"fmt"
	"math"
	"math/big"
	"slices"
	"testing"

	"github.com/weirstream/weir/internal/dataflow/graph"
	"github.com/weirstream/weir/internal/dataflow/task"
	"github.com/weirstream/weir/internal/query"
	"github.com/weirstream/weir/serde"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/window"
)

// Changelog returns the keys in partition 0 of a store's changelog, in order. Tombstones have the suffix " deleted".
func Changelog(d *Driver, store string) (list []string) {
	log := d.broker.log(d.plan.App+"-"+store+"-changelog", 0)
	for _, r := range log.read(log.start) {
		switch {
		case r.Attrs.IsControl():
		case r.Value == nil:
			list = append(list, string(r.Key)+" deleted")
		default:
			list = append(list, string(r.Key))
		}
	}
	return list
}

// ChangelogLength returns the number of records that a full restore would read.
func ChangelogLength(d *Driver, store string) int { return len(Changelog(d, store)) }

// CloseStep commits after every n results while windows close. It does nothing if n is 0.
func CloseStep(n int) Option {
	if n == 0 {
		return func(*options) {}
	}
	return closeStep(n)
}

// Wipe lets crashes lose the state directory.
func Wipe(o *options) { wipe(o) }

// Failure calls f with an isolated testing.TB and returns its failure message, or "".
func Failure(t testing.TB, f func(t testing.TB)) string { return try(t, f) }

// Shrink minimizes a failing case.
func Shrink[C any](c C, smaller func(C) []C, fails func(C) bool) C { return shrink(c, smaller, fails) }

// Orders returns the number of orderings of an input with the given queues per phase, and a function that returns each
// by number.
func Orders(parts [][][]int) (count *big.Int, order func(number *big.Int) []int) {
	var in Input
	for _, p := range parts {
		in.Then()
		for _, steps := range p {
			in.phases[len(in.phases)-1] = append(in.phases[len(in.phases)-1], queue{steps: steps})
		}
	}
	return in.countPermutations(), in.permutation
}

// Try calls f, and returns the error that stopped the app in it, if one did.
func (d *Driver) Try(f func()) error {
	before := d.stopped
	d.expectError = true
	f()
	d.expectError = false
	if d.stopped == before {
		return nil
	}
	return d.stopped
}

// Writes reports whether the topology may write t, with its serdes.
func Writes[K, V any](d *Driver, t stream.Topic[K, V]) bool {
	return d.layout.checkSerdes(t.Name, serde.Describe(t.Key), serde.Describe(t.Value)) == nil
}

// VerifyQueries checks, before and after each commit, that interactive queries return the committed rows of every
// table.
func VerifyQueries(o *options) {
	committed := map[*worker]map[string][]string{}
	var plan *graph.Plan
	var stores []query.Store // of plan
	o.audit = func(w *worker, after bool) {
		if after {
			committed[w] = map[string][]string{}
		}
		if plan != w.d.plan {
			plan, stores = w.d.plan, w.d.plan.Stores(w.d.layout.tasks)
		}
		for _, t := range w.tasks {
			for _, s := range stores {
				if s.RejectReason != "" || s.Global || s.Variables != nil || w.d.plan.Subs[s.Sub].ID != t.ID.Sub {
					continue
				}
				id := fmt.Sprint(s.Name, t.ID)
				if after {
					committed[w][id] = taskRows(w.d.t, t, s)
				}
				if want, ok := committed[w][id]; ok {
					seen := queriedRows(w.d, t, s)
					expires := func(n *graph.Node) bool {
						return n.Name == s.Name && n.Store != nil && n.Store.TTL > 0 && s.HistoryRetention == 0
					}
					if slices.ContainsFunc(w.d.plan.Nodes, expires) {
						want = slices.DeleteFunc(slices.Clone(want), func(row string) bool { return !slices.Contains(seen, row) }) // expired
					}
					if !slices.Equal(want, seen) {
						w.d.t.Fatalf("store %s, task %v, after a commit: %v:\n  queried   %q\n  committed %q", s.Name, t.ID, after, seen, want)
					}
				}
			}
		}
	}
}

// taskRows lists the rows of a store directly from its task.
func taskRows(t testing.TB, of *task.Task, s query.Store) []string {
	list := []string{}
	_, err := of.Rows(s.Name, func(key any, w window.Span, value any) bool {
		list = append(list, fmt.Sprintf("%v %v %v", key, w, value))
		return true
	})
	if err != nil {
		t.Fatalf("%v", err)
	}
	slices.Sort(list)
	return list
}

// queriedRows lists the rows of a store through interactive queries, in pages of two.
func queriedRows(d *Driver, of *task.Task, s query.Store) []string {
	t, list := d.t, []string{}
	r := query.Request{Store: s.Name, Kind: s.Kinds[len(s.Kinds)-1], Start: math.MinInt64, End: math.MaxInt64, Limit: 2}
	for {
		a, err := query.ReadView(t.Context(), s, d.db.View(s.Name, of.ID.Partition), r, func() { of.Show() })
		if err != nil {
			t.Fatalf("%v", err)
		}
		for _, row := range a.Rows {
			key, kerr := s.Codec.Key(row.Key)
			value, verr := s.Codec.Value(row.Value)
			if err := errors.Join(kerr, verr); err != nil {
				t.Fatalf("%v", err)
			}
			list = append(list, fmt.Sprintf("%v %v %v", key, row.Window, value))
		}
		if r.Page = a.Next; r.Page == nil {
			slices.Sort(list)
			return list
		}
	}
}
