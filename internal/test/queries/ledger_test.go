package queries

import (
	"fmt"
	"slices"
	"sync"
	"time"
)

// bound is how old an answer may be: the state was committed then, and a later one was not, as far as a reader of committed records
// knew. The owner of a task hears of its commit a little later than he.
const bound = time.Second

// A ledger knows for each key what was written when. Values count up from 1.
type ledger struct {
	mu   sync.Mutex
	keys map[string]*entry
}

type entry struct {
	written   int64    // the last that somebody has begun to write
	committed []commit // as a reader of committed records saw them
	answered  int64    // the highest of any answer that did not have to be old
}

type commit struct {
	value int64
	at    time.Time
}

func newLedger(keys []string) *ledger {
	l := &ledger{keys: map[string]*entry{}}
	for _, k := range keys {
		l.keys[k] = &entry{}
	}
	return l
}

// write returns the next value of a key, which may be committed from now on.
func (l *ledger) write(key string) int64 {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.keys[key].written++
	return l.keys[key].written
}

func (l *ledger) commit(key string, value int64) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.keys[key].committed = append(l.keys[key].committed, commit{value, time.Now()})
}

// A question is one that waits for its answer.
type question struct {
	key   string
	asked time.Time
	least int64 // that the answer may be
}

// ask notes a question to which an answer may be so much older than bound. Such an answer may also be older than one before it.
func (l *ledger) ask(key string, stale time.Duration) question {
	l.mu.Lock()
	defer l.mu.Unlock()
	e, q := l.keys[key], question{key: key, asked: time.Now()}
	before := q.asked.Add(-bound - stale)
	if i, _ := slices.BinarySearchFunc(e.committed, before, func(c commit, t time.Time) int { return c.at.Compare(t) }); i > 0 {
		q.least = e.committed[i-1].value
	}
	if stale == 0 {
		q.least = max(q.least, e.answered)
	}
	return q
}

// answer returns what is wrong with an answer. Zero is that of a key without a value.
func (l *ledger) answer(q question, value int64, stale time.Duration) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	e := l.keys[q.key]
	if value < q.least || value > e.written {
		return fmt.Errorf("%s is %d, and must be from %d to %d (asked %v ago)", q.key, value, q.least, e.written, time.Since(q.asked))
	}
	if stale == 0 {
		e.answered = max(e.answered, value)
	}
	return nil
}
