package inventory

import (
	"fmt"
	"slices"
	"strings"

	"github.com/weirstream/weir/internal/data/remedy"
	"github.com/weirstream/weir/internal/dataflow/graph"
	"github.com/weirstream/weir/state"
)

// A sqlRefusal collects the refused tables and views, to give them one remedy.
type sqlRefusal struct {
	sqlEdits
	refused   []*statement
	stale     []*graph.Node // the stores to fill
	dropCalls []string
}

// refusal returns one problem for each refused statement, and then one with the calls for all of them.
func (e sqlEdits) refusal() (problems []string) {
	r := &sqlRefusal{sqlEdits: e}
	for _, s := range e.statements.list {
		if cause := r.add(s); cause != "" {
			problems, r.refused = append(problems, cause), append(r.refused, s)
		}
	}
	fill := e.planSQLBackfill(r.stale)
	for _, s := range e.statements.list {
		for _, part := range e.parts[s] {
			if len(part.Problems) > 0 && !r.needsCall(part) {
				problems = append(problems, r.otherProblems(s, part, fill)...)
			}
		}
	}
	if len(r.refused) > 0 {
		problems = append(problems, "the stored state does not fit this file"+remedy.OneOf(r.remedies(fill)))
	}
	return problems
}

// needsCall reports whether a store is refused for a reason that CALL backfill or CALL dropped removes.
func (r *sqlRefusal) needsCall(part *Change) bool {
	if len(part.Problems) == 0 || part.Role != Changelog {
		return false
	}
	stored := r.stored.Topics[part.Stored]
	return part.Node == nil || part.Action == Incomplete || (stored.Format <= state.Format && stored.isRedefined(part.Node))
}

// add notes the calls that a statement needs, and returns the reason, or "".
func (r *sqlRefusal) add(s *statement) (cause string) {
	parts := slices.DeleteFunc(slices.Clone(r.parts[s]), func(part *Change) bool { return !r.needsCall(part) })
	if len(parts) == 0 && !slices.Contains(r.recomputed, s) {
		return ""
	}
	r.stale = append(r.stale, s.stores...)
	if slices.ContainsFunc(parts, func(part *Change) bool { return part.Node == nil }) {
		r.dropCalls = append(r.dropCalls, fmt.Sprintf("CALL dropped('%s');", s.Name))
	}
	effect := "so its stored rows no longer fit"
	switch {
	case len(parts) == 0:
		return s.subject() + " feeds a view that is backfilled, and must be computed again with it"
	case s.isRemoved():
		effect = "but it has stored rows"
	case parts[0].lacksDeletedRecords:
		return remedy.Cause(parts[0].Problems[0])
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
func (r *sqlRefusal) otherProblems(s *statement, part *Change, fill *sqlBackfill) []string {
	if part.Role != Repartition || !r.isAltered(part) {
		if slices.Contains(r.refused, s) && part.MustDrain {
			return nil
		}
		return part.Problems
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
	return []string{fmt.Sprintf("%s %s, but it has unprocessed rows%s", s.subject(), r.difference(s), remedy.List(drain, "revert the edit"))}
}

func (r *sqlRefusal) remedies(fill *sqlBackfill) (choices []string) {
	if calls := r.renames(); len(calls) > 0 {
		choices = append(choices, "to keep it under a new name, add "+strings.Join(calls, " "))
	}
	if len(r.stale) == 0 {
		return append(choices, "to give it up, add "+strings.Join(r.dropCalls, " "), "to keep it, revert the edit")
	}
	switch views := r.needNewNames(); {
	case !fill.isPossible():
	case len(views) > 0:
		choices = append(choices, fillAdvice+"first give another name and an empty topic to "+enumerate(views)+
			`, whose rows wait for the watermark, and add CALL backfill for each new name; "streamrun plan" then prints the other calls`)
	default:
		choices = append(choices, fillAdvice+fill.advice(r.dropCalls))
	}
	choices = append(choices, "to keep it, revert the edit")
	if r.canStartEmpty() {
		choices = append(choices, "to start empty, give these views new names, and pass each old name to CALL dropped")
	}
	return append(choices, "to read all input again, give the application another name")
}

// canStartEmpty reports whether the refused statements depend on no stored rows but their own.
func (r *sqlRefusal) canStartEmpty() bool {
	isKept := func(n *graph.Node) bool { return !slices.Contains(r.stale, n) }
	return !slices.ContainsFunc(r.stale, func(n *graph.Node) bool {
		return n.IsTopicTable() || r.changeOf(n).lacksDeletedRecords || (n.IsView() && slices.ContainsFunc(n.InputStores(), isKept))
	})
}

// renames returns a call for each removed statement whose stores a new one could continue.
func (r *sqlRefusal) renames() (calls []string) {
	taken := map[*statement]bool{}
	for _, old := range r.refused {
		successor := r.statements.find(func(s *statement) bool {
			return old.isRemoved() && len(s.stores) > 0 && !taken[s] && !slices.ContainsFunc(s.stores, func(n *graph.Node) bool {
				return !r.isNew(r.changeOf(n)) || !r.hadStore(old, strings.TrimPrefix(n.Declared(), s.Name), signatureOf(n))
			})
		})
		if successor != nil {
			taken[successor] = true
			calls = append(calls, fmt.Sprintf("CALL renamed('%s', '%s');", old.Name, successor.Name))
		}
	}
	return calls
}

func (r *sqlRefusal) hadStore(s *statement, suffix, signature string) bool {
	return slices.ContainsFunc(r.parts[s], func(part *Change) bool {
		return part.Name == s.Name+suffix && r.stored.Topics[part.Stored].Signature == signature
	})
}
