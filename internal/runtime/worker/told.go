package worker

import "sync"

// What is told once.
const (
	splitTopic   = "split topic"
	apartTopics  = "topics apart"
	slowFunction = "slow function"
)

// Told is what the workers of an instance have logged, of what is worth saying once: each of them finds out by itself. It is
// ready to use.
type Told struct {
	mu   sync.Mutex
	news map[[3]string]bool
}

// first reports whether something was not told yet of one or two topics or operators, in either order, and notes that it is now.
func (t *Told) first(what, a, b string) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	key := [3]string{what, min(a, b), max(a, b)}
	if t.news[key] {
		return false
	}
	if t.news == nil {
		t.news = map[[3]string]bool{}
	}
	t.news[key] = true
	return true
}
