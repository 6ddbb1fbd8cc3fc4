package batch

import (
	"cmp"
	"slices"
)

// history returns every change of the table of node i in an Ordered job, including the deletions of expired rows. The flow of a derived
// table has only its last rows, which need no order. The records of the result are valid only if it is placed.
func (it *interpreter) history(i int) flow {
	switch n := it.Nodes[i]; n.Op {
	case TableFilter, TableMap:
		changes := it.receivedHistory(i, 0)
		if !changes.isPlaced() {
			return changes
		}
		return derive(n, changes)
	case TableJoin:
		return joinedHistory(n, it.receivedHistory(i, 0), it.receivedHistory(i, 1))
	case GroupTable, Top:
		return groupedHistory(n, it.arrivals(it.layout.exit[i]))
	}
	table := it.flow(i)
	table.tasks, table.records = it.timelineOf(it.layout.exit[i]), slices.Clone(table.records)
	for k, r := range table.records {
		table.records[k].rowTime = r.Time
	}
	if table.ttl == 0 || !table.isPlaced() {
		return table
	}
	return it.withExpiries(i, table)
}

func (it *interpreter) receivedHistory(i, slot int) flow {
	return it.received(i, slot, it.history(it.Nodes[i].In[slot]))
}

// withExpiries adds a deletion for each row whose deadline fires before the next change of its key.
func (it *interpreter) withExpiries(i int, table flow) flow {
	switch {
	case table.tasks.watermarkLimit != "":
		return table.limited(table.tasks.watermarkLimit)
	case it.Ending == Bounded:
		return table.limited(byEndOfRun)
	case it.isLookedUp(i):
		return table.limited(byDelayedExpiry)
	}
	all := slices.Clone(table.records)
	for _, changes := range byKey(table.records) {
		for k, r := range changes {
			if r.Deleted {
				continue
			}
			due := r.Time + table.ttl
			if due+table.delay <= table.tasks.fired(r.at) {
				return table.limited(byPastDeadline)
			}
			if at := it.firing(table, r.Key, due, r.at.read); k == len(changes)-1 || at.compare(changes[k+1].at) < 0 {
				all = append(all, record{Record: Record{Key: r.Key, Time: due, Deleted: true}, carried: due, at: at})
			}
		}
	}
	return toTable(table.with(all).inTaskOrder(), 0)
}

// isLookedUp reports whether a lookup reads the store of table i.
func (j *Job) isLookedUp(i int) bool {
	return slices.ContainsFunc(j.Consumers(i), func(c int) bool {
		op := j.Nodes[c].Op
		return op == JoinTable || (op == TableFilter || op == TableMap || op == TableJoin) && j.isLookedUp(c)
	})
}

// row returns the value that a change leaves, or nil. The zero record stands for no change so far.
func (r record) row() *int64 {
	if r.Deleted || r.Key == "" {
		return nil
	}
	return &r.Value
}

// latestRowTime returns the latest time of the rows that some changes leave.
func latestRowTime(changes ...record) (ms int64) {
	for _, c := range changes {
		if c.row() != nil {
			ms = max(ms, c.rowTime)
		}
	}
	return ms
}

// setRow makes r a change that leaves the given row, which may be nil.
func (r *record) setRow(row *int64) { r.Value, r.Deleted = *cmp.Or(row, new(int64)), row == nil }

// joinedHistory returns the changes of a TableJoin. None is earlier than the row that it leaves, or than one that a deletion retracts.
func joinedHistory(n Node, left, right flow) flow {
	out := combined([]flow{left, right})
	if !out.isPlaced() {
		return out
	}
	for side, f := range []flow{left, right} {
		for k, change := range f.records {
			after := [2]record{last(left.before(change)), last(right.before(change))}
			before := after
			before[side] = last(f.with(f.records[:k]).before(change))
			if change.Deleted && joinedRow(n, before[0].row(), before[1].row()) != nil {
				change.Time = max(change.Time, latestRowTime(before[:]...))
			}
			change.setRow(joinedRow(n, after[0].row(), after[1].row()))
			change.rowTime = latestRowTime(after[:]...)
			change.Time = max(change.Time, latestRowTime(change))
			out.records = append(out.records, change)
		}
	}
	return toTable(out.inTaskOrder(), 0)
}

func last(records []record) record {
	if len(records) == 0 {
		return record{}
	}
	return records[len(records)-1]
}

// groupedHistory returns the changes of a GroupTable or Top. A group has the latest time of its changes since it was last empty.
func groupedHistory(n Node, regrouped flow) flow {
	if !regrouped.isPlaced() {
		return regrouped
	}
	var out []record
	for _, changes := range byKey(regrouped.records) {
		var previous record
		for k, change := range changes {
			change.setRow(groupRow(n, changes[:k+1]))
			if n.Op == Top && change.Value == previous.Value && !isAmongFirst(n, change.replaces, membersAfter(changes[:k])) {
				continue // it does not even advance the timestamp
			}
			change.Time = max(change.Time, latestRowTime(previous))
			change.rowTime = change.Time
			out, previous = append(out, change), change
		}
	}
	return regrouped.with(out).repartitioned()
}

func isAmongFirst(n Node, value *int64, members []int64) bool {
	return value != nil && slices.Contains(firstRows(n, members), *value)
}

// regroupedChanges returns what GroupTable and Top send to the groups. A row that stays in its group takes one record.
func regroupedChanges(n Node, history flow) flow {
	var out []record
	rows := map[string]*int64{}
	for _, change := range history.records {
		send := func(before, after *int64) {
			if member := cmp.Or(before, after); member != nil {
				r := change
				r.Key, r.replaces = KeyOf(*member, n.A), before
				r.setRow(after)
				out = append(out, r)
			}
		}
		before, after := rows[change.Key], change.row()
		if before != nil && after != nil && KeyOf(*before, n.A) == KeyOf(*after, n.A) {
			send(before, after)
		} else {
			send(before, nil)
			send(nil, after)
		}
		rows[change.Key] = after
	}
	return history.with(out)
}
