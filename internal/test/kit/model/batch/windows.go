package batch

import (
	"cmp"
	"slices"

	"github.com/weirstream/weir/internal/test/kit/model"
)

func windowsOf(n Node) model.Windows {
	w := model.Windows{Grace: n.Grace}
	switch n.Window() {
	case Tumbling:
		w.Size, w.Advance = n.A, n.A
	case Hopping:
		w.Size, w.Advance = n.A*n.B, n.B
	case Cumulative:
		w.Size, w.Step = n.A*n.B, n.B
	case Sliding:
		w.Slide = n.A
	case Session:
		w.Gap = n.A
	}
	return w
}

// window evaluates all outputs of a window aggregate.
func (it *interpreter) window(node int, n Node, in flow) flow {
	w, records := windowsOf(n), values(exact(in))
	if w.Gap > 0 { // a record beyond the grace period is accepted if an open session is already there
		for _, group := range byKey(records) {
			isBehind := slices.ContainsFunc(group, func(r record) bool { return r.Time < r.carried-w.Grace })
			require(!isBehind || inOneLane(group), "a session depends on the order across partitions")
		}
	}
	if n.Folds() {
		ordered(records)
	}
	outcome := w.Collect(forModel(records, 0, 0))
	require(!outcome.Undefined, "a late record touches a session that may have been deleted")
	it.late += outcome.Missed
	slices.SortFunc(outcome.Finals, func(a, b model.Window) int { return cmp.Or(cmp.Compare(a.End, b.End), cmp.Compare(a.Key, b.Key)) })
	switch n.Op {
	case Late:
		var late []record
		for _, id := range outcome.Late {
			late = append(late, records[id])
		}
		return in.with(late)
	case WindowUpdates:
		return windowUpdates(node, n, outcome.Finals, records, in)
	case ByWindow:
		return windowsByKey(outcome.Finals, records, in)
	}
	var out []record
	for _, final := range outcome.Finals {
		value := it.InWindow(total(n, final, records), final.Start, final.End)
		r := record{Record: Record{Key: final.Key, Value: value, Time: final.End - 1}, carried: final.End - 1, lane: laneOf(node, final.Key)}
		out = it.closed(out, r, in, w.Deadline(final))
	}
	in.delay, in.early = in.delay+w.Gap+w.Grace, false
	return in.with(out)
}

func total(n Node, w model.Window, records []record) (sum int64) {
	for _, id := range w.IDs {
		sum = n.Add(sum, records[id].Value)
	}
	return sum
}

// windowUpdates returns the last update of each window.
func windowUpdates(node int, n Node, windows []model.Window, records []record, in flow) flow {
	var out []record
	for _, w := range windows {
		r := records[w.IDs[0]]
		r.Key, r.Value = WindowKey(w.Key, w.Start, w.End), total(n, w, records)
		r.carried, r.vague, r.lane = max(r.carried, r.Time), true, laneOf(node)
		in.loose = in.loose || len(w.IDs) > 1 || n.Window() == Sliding || n.Window() == Cumulative
		out = append(out, r)
	}
	return in.with(out).repartitioned()
}

// windowsByKey sums the rows of a windowed table by key. Windows that close remain in their group.
func windowsByKey(windows []model.Window, records []record, in flow) flow {
	var rows []record
	for _, w := range windows {
		rows = append(rows, record{Record: Record{Key: w.Key, Value: total(Node{}, w, records)}})
	}
	return summed(Node{}, rows, in).repartitioned()
}

// join evaluates a stream-stream join.
func (it *interpreter) join(node int, n Node, in []flow) flow {
	left, right := values(exact(in[0])), values(exact(in[1]))
	all := slices.Concat(left, right)
	setup := model.JoinSetup{
		Before: n.A, After: n.B, Grace: n.Grace,
		KeepLeft: n.Variant&KeepLeft != 0, KeepRight: n.Variant&KeepRight != 0, KeepLeftTime: n.Variant&KeepTime != 0,
	}
	if n.Variant == Unbounded {
		setup = model.JoinSetup{Before: 1 << 60, After: 1 << 60}
	}
	if n.Variant&Where != 0 {
		setup.Where = func(l, r int) bool { return Matches(all[l].Value, all[r].Value) }
	}
	outcome := model.JoinCarried(setup, append(forModel(left, 0, 0), forModel(right, 1, len(left))...))
	it.late += outcome.Late
	it.vagueAt = it.vagueAt || n.In[0] == n.In[1] && outcome.Late > 0 // a self-join counts a record once or twice
	out := combined(in)
	for k, j := range outcome.Results {
		r := record{Record: joined(j, all), carried: j.Carried(), lane: laneOf(node, k)}
		if j.Left >= 0 && j.Right >= 0 {
			r.at = matchedAt(all[j.Left], all[j.Right])
			out.records = append(out.records, r)
		} else {
			out.records = it.closed(out.records, r, out, j.Carried()+setup.Delay()+1)
		}
	}
	out.delay, out.early = out.delay+setup.Delay(), out.early && !setup.KeepLeft
	return out
}

// matchedAt returns the moment of a pair. The record that arrives later finds its matches in the order of their times.
func matchedAt(a, b record) moment {
	if a.at.compare(b.at) > 0 {
		a, b = b, a
	}
	return b.at.then(int(a.Time))
}

func joined(j model.Joined, all []record) Record {
	value := func(id int) *int64 {
		if id < 0 {
			return nil
		}
		return &all[id].Value
	}
	return Record{Key: j.Key, Value: Pair(value(j.Left), value(j.Right)), Time: j.Time}
}

// joinAsOf evaluates a join with the versions of the second input.
func (it *interpreter) joinAsOf(node int, n Node, in []flow) flow {
	left, versions := values(exact(in[0])), exact(in[1])
	require(!slices.ContainsFunc(versions, func(r record) bool { return isTied(versions, r) }), "versions from different partitions are tied")
	setup := model.JoinSetup{Grace: n.Grace, KeepLeft: n.Variant&KeepLeft != 0}
	outcome := model.AsOfCarried(setup, n.Grace+n.A, append(forModel(left, 0, 0), forModel(versions, 1, len(left))...))
	it.late += outcome.Late + outcome.TooOld
	out, all := combined(in), slices.Concat(left, versions)
	for _, j := range outcome.Results {
		r := record{Record: joined(j, all), carried: j.Time, lane: laneOf(node, j.Key)}
		if isTied(left, left[j.Left]) {
			r.lane = laneOf(node, j.Left)
		}
		out.records = it.closed(out.records, r, out, j.Time+n.Grace+1)
	}
	out.delay, out.early = out.delay+n.Grace, false
	return out
}
