package releasecheck

import (
	"fmt"
	"slices"
	"strings"

	"github.com/weirstream/weir/internal/data/remedy"
	"github.com/weirstream/weir/internal/dataflow/graph"
	"github.com/weirstream/weir/internal/storage/inventory"
	"github.com/weirstream/weir/internal/store"
)

// A sqlRefusal collects the refused tables and views, to give them one remedy.
type sqlRefusal struct {
	sqlEdits
	refused   []*statement
	stale     []*graph.Node // the stores to fill
	dropCalls remedy.All
}

// refusal returns one problem for each refused statement, and then one with the calls for all of them.
func (e sqlEdits) refusal() (problems []remedy.Problem) {
	r := &sqlRefusal{sqlEdits: e}
	for _, s := range e.statements.list {
		if cause := r.add(s); cause != "" {
			problems, r.refused = append(problems, remedy.Problem{Subject: s.Name, Cause: cause}), append(r.refused, s)
		}
	}
	fill := e.planSQLBackfill(r.stale)
	for _, s := range e.statements.list {
		for _, part := range e.parts[s] {
			if len(part.Refusals) > 0 && !r.needsCall(part) {
				problems = append(problems, r.otherProblems(s, part, fill)...)
			}
		}
	}
	if len(r.refused) > 0 {
		const cause = "the stored state does not fit this file"
		problems = append(problems, remedy.Problem{Cause: cause, Remedies: r.remedies(fill), Language: remedy.SQL})
	}
	return problems
}

// needsCall reports whether a store is refused for a reason that CALL backfill or CALL dropped removes.
func (r *sqlRefusal) needsCall(part *Change) bool {
	if len(part.Refusals) == 0 || part.Role != inventory.Changelog {
		return false
	}
	stored := r.stored.Topics[part.Stored]
	return part.Node == nil || part.Action == Incomplete || (stored.Format <= store.Format && stored.IsRedefined(part.Node))
}

// add notes the calls that a statement needs, and returns the reason, or "".
func (r *sqlRefusal) add(s *statement) (cause string) {
	parts := slices.DeleteFunc(slices.Clone(r.parts[s]), func(part *Change) bool { return !r.needsCall(part) })
	if len(parts) == 0 && !slices.Contains(r.recomputed, s) {
		return ""
	}
	r.stale = append(r.stale, s.stores...)
	if slices.ContainsFunc(parts, func(part *Change) bool { return part.Node == nil }) {
		r.dropCalls = append(r.dropCalls, remedy.DroppedCall.With(s.Name))
	}
	effect := "so its stored rows no longer fit"
	switch {
	case len(parts) == 0:
		return s.subject() + " feeds a view that is backfilled, and must be computed again with it"
	case s.isRemoved():
		effect = "but it has stored rows"
	case parts[0].lacksDeletedRecords:
		return parts[0].Refusals[0].Cause
	case !slices.ContainsFunc(r.parts[s], r.wasInUse):
		effect = "so it would lack the rows that the application has already read from " + enumerate(r.topicsOf(s))
	}
	return fmt.Sprintf("%s %s, %s", s.subject(), r.difference(s), effect)
}

func (r *sqlRefusal) topicsOf(s *statement) (topics []string) {
	for _, store := range s.stores {
		for _, source := range r.plan.RecordSources(store) {
			topics = appendOnce(topics, "topic "+source.Topic)
		}
	}
	return topics
}

// otherProblems returns the problems of a topic that remain after the calls.
func (r *sqlRefusal) otherProblems(s *statement, part *Change, fill *sqlBackfill) []remedy.Problem {
	if part.Role != inventory.Repartition || !r.isAltered(part) {
		if slices.Contains(r.refused, s) && part.MustDrain {
			return nil
		}
		return part.Refusals
	}
	drain := "run the previous version until it has processed them, and stop it"
	switch {
	case fill.selection != nil && (part.Node == nil || fill.selection.Replaces(part.Node)): // a backfill drains all topics
		return nil
	case part.Node == nil && slices.Contains(r.refused, s) && !r.stored.Outline.FeedsAnyOf(part.Stored, r.Next.Outline):
		return nil
	case r.facts.Savepoint:
		drain = "use a drained savepoint"
	case part.MustDrain:
		drain = `start the previous version, and run "streamrun deploy", which waits for them`
	}
	cause := fmt.Sprintf("%s %s, but it has unprocessed rows", s.subject(), r.difference(s))
	return []remedy.Problem{{Subject: s.Name, Cause: cause, Remedies: []remedy.Remedy{remedy.Other.With(drain), remedy.RevertEdit.With()}}}
}

func (r *sqlRefusal) remedies(fill *sqlBackfill) (choices []remedy.Remedy) {
	choices = r.keepConsistency()
	if calls := r.renames(); len(calls) > 0 {
		choices = append(choices, remedy.Declare.With(calls).For("to keep it under a new name"))
	}
	if len(r.stale) == 0 {
		return append(choices, remedy.Declare.With(r.dropCalls).For("to give it up"), remedy.RevertEdit.With().For("to keep it"))
	}
	switch views := r.needNewNames(); {
	case !fill.isPossible():
	case len(views) > 0:
		choices = append(choices, remedy.BackfillRenamed.With(enumerate(views)).For(fillAdvice))
	default:
		choices = append(choices, fill.advice(fillAdvice, r.dropCalls))
	}
	choices = append(choices, remedy.RevertEdit.With().For("to keep it"))
	if r.canStartEmpty(fill) {
		choices = append(choices, remedy.StartViewsEmpty.With())
	}
	return append(choices, remedy.NewApplication.With())
}

// canStartEmpty reports whether the refused statements depend on no stored rows but their own, and may lack their past as new ones.
func (r *sqlRefusal) canStartEmpty(fill *sqlBackfill) bool {
	if fill.isPossible() && slices.ContainsFunc(r.stale, func(n *graph.Node) bool { return n.Declared() == r.statements.nameOf(n) }) {
		return false
	}
	isKept := func(n *graph.Node) bool { return !slices.Contains(r.stale, n) }
	return !slices.ContainsFunc(r.stale, func(n *graph.Node) bool {
		return n.IsTopicTable() || r.changeOf(n).lacksDeletedRecords || (n.IsView() && slices.ContainsFunc(n.InputStores(), isKept))
	})
}

// renames returns a call for each removed statement whose stores a new one could continue.
func (r *sqlRefusal) renames() (calls remedy.All) {
	taken := map[*statement]bool{}
	for _, old := range r.refused {
		successor := r.statements.find(func(s *statement) bool {
			return old.isRemoved() && len(s.stores) > 0 && !taken[s] && !slices.ContainsFunc(s.stores, func(n *graph.Node) bool {
				return !r.isNew(r.changeOf(n)) || !r.hadStore(old, strings.TrimPrefix(n.Declared(), s.Name), n)
			})
		})
		if successor != nil {
			taken[successor] = true
			calls = append(calls, remedy.RenamedCall.With(old.Name, successor.Name))
		}
	}
	return calls
}

func (r *sqlRefusal) hadStore(s *statement, suffix string, like *graph.Node) bool {
	return slices.ContainsFunc(r.parts[s], func(part *Change) bool {
		return part.Name == s.Name+suffix && r.stored.Topics[part.Stored].HasSignatureOf(like)
	})
}
