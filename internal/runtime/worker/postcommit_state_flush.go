package worker

import "github.com/weirstream/weir/checkpoint"

// postCommit writes older committed rows to Pebble, shrinks the caches to their budget, and purges internal topics.
func (w *Worker) postCommit() error {
	if err := w.cfg.Hook.Reach(checkpoint.BeforeWrite); err != nil {
		return err
	}
	if err := w.writeBehind(); err != nil {
		return err
	}
	calls := &w.tasks.callBudget
	w.caches.forCalls, calls.Peak, calls.NeedsCommit = calls.Peak, calls.Used, false
	if err := w.tasks.evict(w.caches.update()); err != nil {
		return err
	}
	w.txn.cacheBytes = w.tasks.cacheBytes()
	w.purger.purge(w.tasks.running)
	return nil
}

// cacheBytes returns the estimated size of the store caches.
func (m *taskManager) cacheBytes() (bytes int64) {
	for _, t := range m.running {
		bytes += t.Bytes()
	}
	return bytes
}

// evict keeps the caches within their budget.
func (m *taskManager) evict(budget int64) error {
	bytes := m.cacheBytes()
	over := bytes - budget
	if over <= 0 {
		return nil
	}
	for _, t := range m.running {
		share := float64(t.Bytes()) / float64(bytes)
		if err := t.Evict(int64(float64(over) * share)); err != nil {
			return wrapIfTransient(t, err)
		}
	}
	return nil
}
