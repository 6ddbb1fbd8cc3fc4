package cdc

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/weirstream/weir/internal/data/remedy"
)

// part is a relation whose changes the log attributes to a table: the table itself, or with publish_via_partition_root, each of its
// partitions at any level. See partsQuery.
type part struct {
	OID     uint32
	SQLName string
	File    uint32 // 0 if it is partitioned or foreign
	Link    uint32 // the transaction that attached it

	Unlogged bool
	Foreign  bool
	Full     bool // it has REPLICA IDENTITY FULL
	Original bool // it was created as a partition and has its first file, so the log has all its rows
}

// partState is the File and the Link of a part.
type partState [2]uint32

func statesOf(parts []part) map[uint32]partState {
	states := map[uint32]partState{}
	for _, p := range parts {
		states[p.OID] = partState{p.File, p.Link}
	}
	return states
}

// earlierParts returns the parts that a table had at the last inspection, or nil if they have changed in an unknown way.
func (t *table) earlierParts(state *tableState) map[uint32]partState {
	switch {
	case !t.Partitioned && state.File == 0: // unknown
		return statesOf(t.Parts)
	case !t.Partitioned: // compareMembership checks the link
		return map[uint32]partState{t.OID: {state.File, t.Parts[0].Link}}
	case len(state.Parts) > 0:
		return maps.Clone(state.Parts)
	}
	return state.partsFromHash(t)
}

// partChanges are the changes of a table's parts that a copy repairs.
type partChanges struct {
	moved     bool // a part has another file
	replaced  bool // and may have had other rows or values since
	rewritten bool // and may have them still
	attached  bool
}

// compareParts records the drifts of a table's parts, and returns their other changes.
func (f *tablesFeed) compareParts(ctx context.Context, t *table, state *tableState) (changes partChanges) {
	earlier := t.earlierParts(state)
	if earlier == nil {
		if f.removesRows(state) {
			f.noteDrift(t.topic, "the partitions of table %s have changed", t.SQLName)
		}
		return partChanges{attached: true}
	}
	for _, p := range t.Parts {
		was, existed := earlier[p.OID]
		delete(earlier, p.OID)
		switch file, link := was[0], was[1]; {
		case !existed:
			changes.attached = changes.attached || f.bringsRows(ctx, t, p)
		case link != p.Link:
			changes.attached = true
			f.noteDrift(t.topic, "partition %s was detached", p.SQLName)
		case file != p.File:
			f.compareFile(ctx, t, state, p, &changes)
		}
	}
	if len(earlier) > 0 && f.removesRows(state) {
		f.noteDrift(t.topic, tableLeft, slices.Min(slices.Collect(maps.Keys(earlier))))
	}
	return changes
}

// compareFile handles a part that has another file. A rewrite without a harmless explanation is a drift.
func (f *tablesFeed) compareFile(ctx context.Context, t *table, state *tableState, p part, changes *partChanges) {
	changes.moved = true
	if !t.canBeUnlogged() && state.Altered == t.Altered {
		return
	}
	cause := f.explainRewrite(ctx, p, *cmp.Or(state.Checked, &f.pos.Checked))
	if cause != rowsKept && cause != rowsTruncated {
		changes.replaced = true
		changes.rewritten = changes.rewritten || cause != emptyCompacted
	}
	switch {
	case !t.canBeUnlogged():
	case f.pos.Drifts[t.topic].isGapOf(p): // checkLogged has seen the reason
	case cause == rowsTruncated && t.Partitioned && f.removesRows(state): // the log has only that of a whole table
		f.addDrift(t.topic, drift{At: f.published.readAt, Cause: "partition " + p.SQLName + " was truncated", Truncate: true})
	case cause == rowsReloaded && t.isKeyless(), (cause == rowsReloaded || cause == unknownRewrite) && f.removesRows(state):
		f.noteDrift(t.topic, "%s was rewritten, and the log lacks changes if it was unlogged or truncated", p.SQLName)
	}
}

// bringsRows reports whether a new partition can have rows that are not in the log. Without a key, that is a drift.
func (f *tablesFeed) bringsRows(ctx context.Context, t *table, p part) bool {
	if p.Original || p.Foreign {
		return false
	}
	predates, err := f.probe(ctx, fmt.Sprintf("SELECT age(xmin) >= age('%d'::xid) FROM %s LIMIT 1", p.Link, p.SQLName))
	if t.isKeyless() && predates == "t" {
		f.noteDrift(t.topic, "partition %s "+rowsAttached, p.SQLName)
	}
	return err != nil || predates != ""
}

func (p part) bypassesLog() bool { return p.Unlogged || p.Foreign }

// stillCauses reports whether a drift is due to a part that is still unlogged. It would return after its own remedies, so only the
// advice of checkLogged applies for now.
func (t *table) stillCauses(d drift) bool {
	return slices.ContainsFunc(t.Parts, func(p part) bool { return p.Unlogged && d.isGapOf(p) })
}

// checkLogged warns if the changes of a partition do not reach the log.
func (f *tablesFeed) checkLogged(t *table) {
	if t.topic == "" || !slices.ContainsFunc(t.Parts, part.bypassesLog) || f.acceptsEveryDrift(t.topic) {
		return
	}
	var captured map[uint32]partState
	if f.isInTopic(t) {
		captured = t.earlierParts(f.pos.Tables[t.OID])
	}
	var names, stale, choices []string
	statements := ""
	for _, p := range t.Parts {
		if !p.bypassesLog() {
			continue
		}
		names = append(names, p.SQLName)
		if _, has := captured[p.OID]; has && p.Unlogged {
			stale = append(stale, p.SQLName)
		}
		if p.Unlogged {
			statements += t.setLogged(p)
		}
	}
	if _, hasDrift := f.pos.Drifts[t.topic]; len(stale) > 0 && !hasDrift {
		f.noteDrift(t.topic, wasUnlogged, stale[0])
	}
	if statements != "" && t.isKeyless() {
		choices = append(choices, "give it a primary key if its rows are updated or deleted, and run"+statements)
	} else if statements != "" {
		choices = append(choices, "run"+statements)
	}
	choices = append(choices, "detach it", "to do without its changes, add "+t.topic+" to Options.AcceptDrift or CDC_ACCEPT_DRIFT")
	f.warn(t, fmt.Errorf("partition %s is unlogged or foreign, so the log lacks its changes (PostgreSQL writes no WAL for such a table "+
		"partition)%s",
		strings.Join(names, ", "), remedy.OneOf(choices)))
}

// omitsPartition reports whether a partition is left out until it is logged. One that has records keeps its state, so that it does not
// return as a new table.
func (f *tablesFeed) omitsPartition(t *table) bool {
	if t.Partitioned || !t.Parts[0].bypassesLog() {
		return false
	}
	return !f.isInTopic(t) || f.acceptsEveryDrift(t.topic)
}

// isInTopic reports whether a table's present topic can have its rows.
func (f *tablesFeed) isInTopic(t *table) bool {
	return f.pos.followsLog(t.OID) && f.pos.Tables[t.OID].Topic == t.topic
}

// The inspections miss what is undone between two of them. The following functions find it in the log.

// checkRelatives handles a change of a relation that is not captured itself, but may be a partition or an ancestor of captured tables.
func (f *tablesFeed) checkRelatives(txn *transaction, oid uint32, c *change) {
	for _, t := range f.relatives[oid] {
		if f.tables[t.OID] == nil || !f.lacks(t.topic, c) {
			continue
		}
		if f.snapshot.misses(t.OID, txn) {
			f.abandonSnapshot(fmt.Errorf(routeChanged, oid))
		}
		if !f.pos.followsLog(t.OID) {
			continue
		}
		f.refreshAfter(txn, t, "its changes were published under another name")
		keepsKeys := c.kind != truncateMessage && len(c.old.values) == 0
		if !keepsKeys || t.isKeyless() {
			f.noteLoggedDrift(txn, t.topic, routeChanged, oid)
		}
	}
}

// checkPartition finds a change of a partition that no longer belongs to its table. The server describes a table and then its partition
// before the first change of that partition.
func (f *tablesFeed) checkPartition(ctx context.Context, txn *transaction, t *table, oid uint32) error {
	switch {
	case t == nil || !t.Partitioned || !f.removesRows(f.pos.Tables[t.OID]) || slices.Contains(t.Tree, oid):
	case !f.inspectedAfter(txn):
		return f.inspectFirst(ctx, txn)
	case f.pos.followsLog(t.OID):
		f.noteLoggedDrift(txn, t.topic, tableLeft, oid)
	default:
		f.abandonSnapshot(fmt.Errorf("table %s has lost a partition", t.SQLName))
	}
	return nil
}

// refreshDefaults handles a change of a partition that has been dropped since. Nothing shows whether it was already detached. If so, its
// rows may have moved to another partition, whose records the change replaces. Only a default partition can take them without being
// attached, which causes a copy anyway.
func (f *tablesFeed) refreshDefaults(txn *transaction, dropped *tableState) {
	for _, oid := range f.published.defaults {
		for _, t := range append([]*table{f.tables[oid]}, f.relatives[oid]...) {
			if t != nil && t.topic == dropped.Topic && f.isInTopic(t) && !t.isKeyless() {
				f.refreshAfter(txn, t, "it may have taken rows of a dropped partition")
			}
		}
	}
}
