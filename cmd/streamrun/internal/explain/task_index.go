package explain

import (
	"github.com/weirstream/weir/internal/job/inspect"
	"github.com/weirstream/weir/internal/kafka/assignor"
	"github.com/weirstream/weir/internal/query/activity"
)

// taskIndex finds the owner and the report of a task without searching all tasks.
type taskIndex struct {
	owners       map[assignor.Task]inspect.Member
	reports      map[string]activity.Task
	unresponsive []string
}

// indexed returns a copy of s with its index. Concurrent requests may share s itself.
func (s *Snapshot) indexed() *Snapshot {
	c := *s
	c.index = &taskIndex{owners: s.Group.Owners(), reports: map[string]activity.Task{}, unresponsive: s.unresponsive()}
	if s.Activity == nil {
		return &c
	}
	for _, instance := range s.Activity.Instances {
		for _, t := range instance.Tasks {
			if _, seen := c.index.reports[t.Task]; !seen || t.State == activity.Running { // a task that is moving may be reported twice
				c.index.reports[t.Task] = t
			}
		}
	}
	return &c
}

// live returns what the owner of a task reports about it.
func (s *Snapshot) live(id assignor.Task) (activity.Task, bool) {
	t, ok := s.index.reports[id.String()]
	return t, ok
}
