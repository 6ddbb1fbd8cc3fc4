package saga

import (
	"slices"
	"time"

	"github.com/weirstream/weir/internal/data/sagadef"
	"github.com/weirstream/weir/stream"
)

// declare describes the saga to restores, plans and streamrun. The topology must already have its processor.
func (p *plan) declare(top *stream.Topology, name, replies string) *sagadef.Definition {
	d := &sagadef.Definition{Replies: replies, Pivot: p.pivot, ProgressOf: declaredProgress}
	d.Retain = time.Duration(p.retain) * time.Millisecond
	d.RestartLimit = min(d.Retain, maxRestartDelay)
	for _, s := range p.steps {
		d.Steps = append(d.Steps, s.name)
	}
	sagadef.Declare(top, name, d)
	return d
}

func declaredProgress(row any) sagadef.Progress {
	p := row.(progress)
	reached := slices.Clip(p.Done)
	if p.Step != "" {
		reached = append(reached, p.Step)
	}
	reached = append(reached, p.branchSteps()...)
	undoable := p.Undoable
	if p.undoing() { // a step that has left Done is undone
		undoable = slices.DeleteFunc(slices.Clone(undoable), func(step string) bool { return !slices.Contains(reached, step) })
	}
	return sagadef.Progress{
		Open: !p.ended(), Completed: p.Phase == Completed, Started: p.Started, Reached: reached, Undoable: undoable,
		SentPivot: p.Pivot >= pivotSent, PassedPivot: p.Pivot == pivotPassed, HasEventID: p.Causation != "",
	}
}
