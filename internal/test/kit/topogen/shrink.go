package topogen

import (
	"fmt"
	"iter"
	"slices"

	"github.com/weirstream/weir/internal/test/kit/model/batch"
)

// Report shrinks a case for which run has returned err, and describes the smallest one that still fails.
func Report(c Case, err error, run func(Case, batch.Result) error) string {
	for shrunk := true; shrunk; {
		shrunk = false
		for smaller := range c.smaller() {
			want, undefined := smaller.Expect()
			if undefined != nil {
				continue
			}
			if failure := run(smaller, want); failure != nil {
				c, err, shrunk = smaller, failure, true
				break
			}
		}
	}
	return fmt.Sprintf("wrong: %v\nin %#v", err, c)
}

// smaller yields the cases with one simplification, the largest ones first.
func (c Case) smaller() iter.Seq[Case] {
	return func(yield func(Case) bool) {
		try := func(change func(*Case)) bool {
			s := c.clone()
			change(&s)
			return s.GoString() == c.GoString() || yield(s)
		}
		for _, change := range c.simplifications() {
			if !try(change) {
				return
			}
		}
	}
}

func (c Case) simplifications() (changes []func(*Case)) {
	add := func(change func(*Case)) { changes = append(changes, change) }
	add(func(s *Case) { s.Conditions = Conditions{} })
	for i := len(c.Nodes) - 1; i >= 0; i-- {
		if c.Consumers(i) == nil {
			add(func(s *Case) { s.remove(i, -1) })
		}
		for _, in := range c.Nodes[i].In {
			if c.Nodes[in].Op.Output() == c.Nodes[i].Op.Output() {
				add(func(s *Case) { s.remove(i, in) })
			}
		}
	}
	for size := len(c.Records) / 2; size > 0; size /= 2 {
		for from := 0; from+size <= len(c.Records); from += size {
			add(func(s *Case) { s.Records = slices.Delete(s.Records, from, from+size) })
		}
	}
	for i, n := range c.Nodes {
		add(func(s *Case) { s.Nodes[i].In = s.Nodes[i].In[:len(n.Op.Inputs())] })
		add(func(s *Case) { s.Nodes[i].Form = 0 })
		add(func(s *Case) { s.Nodes[i].Grace = 0 })
		add(func(s *Case) { s.Nodes[i].Timestamps = false })
		add(func(s *Case) { s.Nodes[i].Early = false })
	}
	return append(changes,
		func(s *Case) { s.Partitions = 1 }, func(s *Case) { s.Live = false }, func(s *Case) { s.Transactional = false },
		func(s *Case) { s.Aborted = false }, func(s *Case) { s.Compacted = false }, func(s *Case) { s.Skipped = false },
		func(s *Case) { s.Distant = false }, func(s *Case) { s.Crash = false }, func(s *Case) { s.Workers = 0 },
		func(s *Case) { s.Commits = 0 }, func(s *Case) { s.Kafka3 = false }, func(s *Case) { s.ShortQueues = false },
		func(s *Case) { s.Peers = 0 }, func(s *Case) { s.Scales = false }, func(s *Case) { s.Savepoint = false },
		func(s *Case) { s.Rescaled, s.SourcesGrow = false, false }, func(s *Case) { s.Lateness = 0 })
}

// remove deletes a node. Its consumers read the node instead, which precedes it.
func (c *Case) remove(node, instead int) {
	c.Records = slices.DeleteFunc(c.Records, func(in batch.Input) bool { return in.Source == node })
	c.Nodes = slices.Delete(c.Nodes, node, node+1)
	c.renumber(func(i int) int {
		switch {
		case i == node:
			return instead
		case i > node:
			return i - 1
		}
		return i
	})
}
