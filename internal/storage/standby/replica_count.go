package standby

import "github.com/weirstream/weir/internal/kafka/assignor"

// NotReady returns the number of assigned replicas that have fallen behind or have not caught up yet, including those that wait for their
// turn or for a retry.
func (k *Manager) NotReady() int {
	k.mu.Lock()
	defer k.mu.Unlock()
	tasks := map[assignor.Task]bool{}
	for _, o := range k.assigned {
		for _, t := range o.replicas {
			if c := k.replicas[t]; (c == nil || !c.ready || c.isBehind) && !k.cfg.Runs(t) {
				tasks[t] = true
			}
		}
	}
	return len(tasks)
}
