package engine

import (
	"context"
	"errors"
	"time"

	"github.com/weirstream/weir/internal/kafka/assignor"
	"github.com/weirstream/weir/state"
)

// retain deletes the state of tasks that have been elsewhere for longer than
// StateRetention: until then they may come back to it.
func (e *Engine) retain(ctx context.Context) error {
	every := min(max(e.cfg.StateRetention/10, 100*time.Millisecond), time.Minute)
	t := time.NewTicker(every)
	defer t.Stop()
	a := absences{after: int(e.cfg.StateRetention / every), looks: map[place]int{}}
	for {
		select {
		case <-ctx.Done():
			return nil
		case <-t.C:
		}
		ranges, err := e.db.Ranges()
		if err != nil {
			return err
		}
		mine, known := e.mine()
		if !known {
			continue
		}
		for _, r := range a.look(ranges, mine) {
			if err := e.db.Discard(r); err != nil && !errors.Is(err, state.ErrLeased) {
				return err
			}
			e.cfg.Log.Info("deleted the state of a task that moved away", "store", r.Store, "partition", r.Partition)
		}
	}
}

// A place is one partition of a store.
type place struct {
	store     string
	partition int32
}

// Absences count for how long local state has not been of this instance's tasks.
// They count looks, and not time: none passes while the group cannot say whose
// the tasks are, nor while the process is paused.
type absences struct {
	after int // looks until state is due to be deleted
	looks map[place]int
}

// look returns the state that is due to be deleted.
func (a *absences) look(ranges []state.Range, mine map[place]bool) (due []state.Range) {
	for _, r := range ranges {
		p := place{r.Store, r.Partition}
		if a.looks[p]++; r.Leased || mine[p] {
			delete(a.looks, p)
		} else if a.looks[p] > a.after {
			delete(a.looks, p)
			due = append(due, r)
		}
	}
	return due
}

// mine returns the places of the tasks that the group has given to this instance,
// and whether it has answered all workers.
func (e *Engine) mine() (places map[place]bool, known bool) {
	places = map[place]bool{}
	for _, w := range e.workers {
		given := w.Given()
		if given == nil {
			return nil, false
		}
		for id := range given {
			for _, n := range e.cfg.Plan.Subs[id.Sub].Stores {
				places[place{n.Name, id.Partition}] = true
			}
		}
	}
	return places, true
}

// warm lists the tasks whose state this instance holds, so that they are given
// to it again.
func (e *Engine) warm() []assignor.WarmTask {
	ranges, err := e.db.Ranges()
	if err != nil {
		return nil // a worse placement is no reason to fail
	}
	at := map[place]state.Position{}
	for _, r := range ranges {
		at[place{r.Store, r.Partition}] = r.Position
	}
	var list []assignor.WarmTask
	for i, s := range e.cfg.Plan.Subs {
		for p := range e.layout.Tasks[i] {
			sum, all := int64(0), len(s.Stores) > 0
			for _, n := range s.Stores {
				pos, ok := at[place{n.Name, p}]
				sum, all = sum+pos.Offset, all && ok && pos.Log == e.catalog().ID(e.cfg.Plan.ChangelogTopic(n))
			}
			if all {
				list = append(list, assignor.WarmTask{Task: assignor.Task{Sub: s.ID, Partition: p}, Position: sum})
			}
		}
	}
	return list
}
