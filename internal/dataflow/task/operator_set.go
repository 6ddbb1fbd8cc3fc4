package task

import (
	"strings"

	"github.com/weirstream/weir/internal/dataflow/flow"
	"github.com/weirstream/weir/internal/dataflow/graph"
	"github.com/weirstream/weir/internal/dataflow/scheduler"
	"github.com/weirstream/weir/window"
)

// An operatorSet is the stateful and buffering operators of a task, as owners of caches and changelogs. The scheduler fires them.
type operatorSet struct {
	ops             []*op          // upstream first
	changelogLevels [][]*changelog // by the number of stores upstream; nil with transactions
}

// An op is an operator with its changelog.
type op struct {
	*scheduler.Operator
	node *graph.Node
	log  *changelog // nil if it has no store
}

// Show publishes the committed rows of queried stores and reports whether another call is needed to finish. The task
// must have no uncommitted changes.
func (s *operatorSet) Show() (more bool) {
	for _, o := range s.ops {
		if o.log != nil {
			more = o.Show() || more
		}
	}
	return more
}

// WriteBehind writes to Pebble up to limit rows that have been pending since commit number due, and returns the count.
// No row may be dirty.
func (s *operatorSet) WriteBehind(due int64, limit int) (int, error) {
	n := 0
	for _, o := range s.ops {
		wrote, err := o.WriteBehind(due, limit-n)
		if n += wrote; err != nil || n >= limit {
			return n, err
		}
	}
	return n, nil
}

// Unwritten returns the number of committed rows not yet written to Pebble.
func (s *operatorSet) Unwritten() (n int) {
	for _, o := range s.ops {
		n += o.Unwritten()
	}
	return n
}

// EachStore calls f with the declared name and the cache of each store of the task.
func (s *operatorSet) EachStore(f func(store string, cache flow.Cache)) {
	for _, o := range s.ops {
		if o.log != nil {
			f(o.node.Declared(), o)
		}
	}
}

// Bytes returns the approximate memory usage of the task's caches.
func (s *operatorSet) Bytes() (n int64) {
	for _, o := range s.ops {
		n += o.Bytes()
	}
	return n
}

// IsStateless reports whether the task holds nothing that a commit must flush.
func (s *operatorSet) IsStateless() bool { return len(s.ops) == 0 }

// Dirty returns the number of rows changed since the last flush.
func (s *operatorSet) Dirty() (n int) {
	for _, o := range s.ops {
		n += o.Dirty()
	}
	return n
}

// Evict frees n bytes of the task's caches, if it can.
func (s *operatorSet) Evict(n int64) error {
	for _, o := range s.ops {
		if n <= 0 {
			break
		}
		freed, err := o.Evict(n)
		if err != nil {
			return err
		}
		n -= freed
	}
	return nil
}

// Rows calls f for every row of the named store, including uncommitted changes, and reports whether the task has that
// store. A state variable is named "processor.variable".
func (s *operatorSet) Rows(store string, f func(key any, w window.Span, value any) bool) (bool, error) {
	for _, o := range s.ops {
		if o.node.Name == store {
			return true, o.Each(f)
		}
		variable, ok := strings.CutPrefix(store, o.node.Name+".")
		if p, has := o.Stateful.(flow.VariableStore); ok && has {
			return true, p.EachOf(variable, f)
		}
	}
	return false, nil
}
