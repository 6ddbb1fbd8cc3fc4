package sagacheck

import (
	"cmp"
	"fmt"
	"maps"
	"slices"

	"github.com/weirstream/weir/internal/data/remedy"
	"github.com/weirstream/weir/internal/data/sagadef"
	"github.com/weirstream/weir/internal/dataflow/graph"
	"github.com/weirstream/weir/internal/job/savepoint/rows"
)

// A store accumulates the findings for one saga definition.
type store struct {
	node   *graph.Node
	reader *rows.SagaReader
	saved  bool // the rows come from a savepoint, so their sagas do not progress

	blocked    map[string]blockedSaga // by row key
	unverified map[string][]string    // by row key; see sagadef.Definition.Unverified

	// The sagas that started last show which steps the deployed release sends. An ended saga no longer says which were undoable, so that
	// comes from an earlier row, unless compaction has removed it.
	lastCompleted, lastAtPivot sagadef.Progress

	last *sagadef.Progress // of the saga that started last, in any phase
}

// A blockedSaga is an open saga that cannot follow the definition.
type blockedSaga struct {
	key       string
	conflicts []sagadef.Conflict
}

func newStore(n *graph.Node) (*store, error) {
	reader, err := rows.NewSagaReader(n)
	return &store{node: n, reader: reader, blocked: map[string]blockedSaga{}, unverified: map[string][]string{}}, err
}

// add applies a changelog record, which replaces any earlier one with its key.
func (s *store) add(rowKey, value []byte) error {
	if !s.reader.HoldsProgress(rowKey) {
		return nil
	}
	delete(s.blocked, string(rowKey))
	delete(s.unverified, string(rowKey))
	if value == nil {
		return nil
	}
	key, p, err := s.reader.Read(rowKey, value)
	if err != nil {
		return err
	}
	if s.last == nil || p.Started >= s.last.Started {
		s.last = &p
	}
	switch {
	case p.Open:
		if conflicts := s.node.Saga.Conflicts(p); len(conflicts) > 0 {
			s.blocked[string(rowKey)] = blockedSaga{string(key), conflicts}
		}
		if steps := s.node.Saga.Unverified(p); len(steps) > 0 {
			s.unverified[string(rowKey)] = steps
		}
		if p.SentPivot && p.Started >= s.lastAtPivot.Started {
			s.lastAtPivot = p
		}
	case p.Completed && p.Started >= s.lastCompleted.Started:
		s.lastCompleted = p
	}
	return nil
}

// problems describes each conflict of the open sagas, with its remedies.
func (s *store) problems() (list []remedy.Problem) {
	counts, examples := map[sagadef.Conflict]int{}, map[sagadef.Conflict]string{}
	for _, b := range s.blocked {
		for _, c := range b.conflicts {
			if counts[c]++; counts[c] == 1 || b.key < examples[c] {
				examples[c] = b.key
			}
		}
	}
	wait := "wait until those sagas have ended; streamrun saga list shows them, and retry, skip or cancel resolves stuck ones"
	if s.saved {
		wait = "use a savepoint in which those sagas have ended"
	}
	for _, c := range slices.SortedFunc(maps.Keys(counts), func(a, b sagadef.Conflict) int { return cmp.Compare(a.Step, b.Step) }) {
		sagas := fmt.Sprintf("%d open sagas, such as key %.120q, have", counts[c], examples[c])
		if counts[c] == 1 {
			sagas = fmt.Sprintf("the open saga of key %.120q has", examples[c])
		}
		p := remedy.Problem{Subject: s.node.Declared()}
		if c.Removed {
			p.Cause = fmt.Sprintf("saga %s no longer has step %s, which %s reached", p.Subject, c.Step, sagas)
			p.Advise(remedy.Otherf("if the step was renamed, set its ID to %q", c.Step),
				remedy.Otherf("keep the step with an If that returns false, and remove it when no open saga has run it"))
		} else {
			p.Cause = fmt.Sprintf("saga %s cannot undo step %s, which is now the pivot or follows it, but %s sent it with an Undo and may "+
				"still compensate", p.Subject, c.Step, sagas)
			p.Advise(remedy.Otherf("keep the step and its Undo before the pivot with an If that returns false, and add a step with another " +
				"ID in the new place"))
		}
		p.Advise(remedy.Other.With(wait))
		list = append(list, p)
	}
	return list
}

// reasonsToStop describes the steps at which the deployed release could lead a saga into a conflict after the check. A retired step
// is not among them, because the latest sagas have omitted it.
func (s *store) reasonsToStop() (list []string) {
	for _, c := range s.node.Saga.Conflicts(sagadef.Progress{Reached: s.lastCompleted.Reached, Undoable: s.lastAtPivot.Undoable}) {
		change := "removes"
		if !c.Removed {
			change = "can no longer undo"
		}
		list = append(list, fmt.Sprintf("saga %s %s step %s, which the latest sagas have run, so the deployed version may still send "+
			"it; plan again after the stop, as a deployment does, or first retire the step with If", s.node.Declared(), change, c.Step))
	}
	return list
}

// warnings describes the moved steps of which the open sagas do not say whether they had an Undo, and starts that a restore would repeat
// under other command IDs.
func (s *store) warnings(p *graph.Plan) (list []string) {
	counts := map[string]int{}
	for _, steps := range s.unverified {
		for _, step := range steps {
			counts[step]++
		}
	}
	for _, step := range slices.Sorted(maps.Keys(counts)) {
		list = append(list, fmt.Sprintf("saga %s: step %s is now the pivot or follows it, and open sagas that may still compensate have sent "+
			"it (%d). They have not recorded that it had an Undo, so they will not undo it; if it had one, wait until they have ended",
			s.node.Declared(), step, counts[step]))
	}
	if s.last == nil || s.last.HasEventID {
		return list
	}
	if reason := p.IdentityOf(s.node).Unstable; reason != "" {
		list = append(list, fmt.Sprintf("saga %s: its starts have no event ID, and %s. A start that a restore reads again can get new "+
			"command IDs, so that participants run its steps twice; give each start an event ID", s.node.Declared(), reason))
	}
	return list
}
