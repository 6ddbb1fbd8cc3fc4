package batch

import (
	"cmp"
	"slices"
)

// A view returns the row that a record finds in a table, or nil.
type view func(r record) *int64

// lookUp evaluates a join with a table or global table.
func (it *interpreter) lookUp(n Node, in, table flow) flow {
	require(!in.loose, "table updates are joined with a table")
	find := viewByPosition(n, in, table)
	if n.Op == JoinTable && in.isPlaced() {
		var byMoment view
		if byMoment, it.limit = it.viewByMoment(n.In[1]); it.limit == "" {
			find = byMoment
		}
	}
	var out []record
	for _, r := range values(in.records) {
		if row := find(r); row != nil || n.Variant&KeepLeft != 0 {
			r.Value = Pair(&r.Value, row)
			out = append(out, r)
		}
	}
	in.delay, in.direct = max(in.delay, table.delay), in.direct && table.direct
	return in.with(out)
}

// viewByPosition is the view of records whose moments are not known.
func viewByPosition(n Node, in, table flow) view {
	return func(r record) *int64 {
		key := r.Key
		if n.Op == JoinGlobal {
			key = KeyOf(r.Value, n.A)
		}
		changes := slices.DeleteFunc(slices.Clone(table.records), func(c record) bool { return c.Key != key })
		if n.Op == JoinTable && !(table.early && in.later) {
			require(!table.loose, "a lookup races with table updates")
			changes = slices.DeleteFunc(changes, func(c record) bool {
				require(r.position.phase > 0 && c.position.phase > 0 && c.position != r.position, "a lookup races with a table update")
				return c.position.compare(r.position) > 0
			})
		}
		return liveRow(changes, table.ttl, r)
	}
}

// liveRow returns the row that the changes of one key leave, unless it has expired for r.
func liveRow(changes []record, ttl int64, r record) *int64 {
	if len(changes) == 0 {
		return nil
	}
	if last := changes[len(changes)-1]; !last.Deleted && (ttl == 0 || last.Time+ttl > r.carried) {
		return &last.Value
	}
	return nil
}

// viewByMoment returns the view of the table of node i in an Ordered job. A table without a store is computed at each lookup.
func (it *interpreter) viewByMoment(i int) (view, Limit) {
	switch n := it.Nodes[i]; n.Op {
	case TableFilter, TableMap:
		from, limit := it.viewByMoment(n.In[0])
		return func(r record) *int64 { return derivedRow(n, from(r)) }, limit
	case TableJoin:
		left, leftLimit := it.viewByMoment(n.In[0])
		right, rightLimit := it.viewByMoment(n.In[1])
		return func(r record) *int64 { return joinedRow(n, left(r), right(r)) }, cmp.Or(leftLimit, rightLimit)
	case GroupTable, Top:
		changes := it.arrivals(it.layout.exit[i])
		return func(r record) *int64 { return groupRow(n, changes.before(r)) }, changes.limit
	}
	table := it.flow(i)
	return func(r record) *int64 { return liveRow(table.before(r), table.ttl, r) }, table.limit
}

// before returns the records with the key of r that its task has processed before r.
func (f flow) before(r record) []record {
	return slices.DeleteFunc(slices.Clone(f.records), func(c record) bool { return c.Key != r.Key || c.at.compare(r.at) > 0 })
}

func derivedRow(n Node, row *int64) *int64 {
	switch {
	case row == nil, n.Op == TableFilter && !Keeps(*row):
		return nil
	case n.Op == TableMap:
		return new(Mapped(*row))
	}
	return row
}

func joinedRow(n Node, left, right *int64) *int64 {
	keepsLeft := left != nil && (right != nil || n.Variant&KeepLeft != 0)
	keepsRight := right != nil && n.Variant&KeepRight != 0
	if !keepsLeft && !keepsRight {
		return nil
	}
	return new(Pair(left, right))
}

// membersAfter returns the values in a group after some of its regroupedChanges.
func membersAfter(changes []record) (members []int64) {
	for _, c := range changes {
		if c.replaces != nil {
			i := slices.Index(members, *c.replaces)
			members = slices.Delete(members, i, i+1)
		}
		if !c.Deleted {
			members = append(members, c.Value)
		}
	}
	return members
}

// groupRow returns the row of such a group.
func groupRow(n Node, changes []record) *int64 {
	members := membersAfter(changes)
	if len(members) == 0 {
		return nil
	}
	if n.Op == Top {
		return new(ranked(n, members))
	}
	var sum int64
	for _, v := range members {
		sum = n.Add(sum, v)
	}
	return &sum
}
