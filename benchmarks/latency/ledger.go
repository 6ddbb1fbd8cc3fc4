package main

import (
	"bytes"
	"cmp"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"sync"
	"time"

	"github.com/weirstream/weir/internal/sys/sleep"
)

var (
	errMissing  = errors.New("missing output")
	errRepeated = errors.New("repeated output")
	errWrong    = errors.New("wrong output")
)

// A ledger verifies that each input record has exactly one effect on the output, and keeps the times of both. It is safe for concurrent
// use.
type ledger struct {
	job job

	mu         sync.Mutex
	began      time.Time       // before all other times
	sent, seen []time.Duration // since began, by record number; seen is zero until the result arrives
	counts     [groups]int     // the latest results of the count job
	missing    int
	err        error // the first failure
}

func newLedger(j job) *ledger { return &ledger{job: j, began: time.Now().Add(-time.Second)} }

// add registers records before they are sent, and returns the number of the first.
func (l *ledger) add(count int, now time.Time) (first int) {
	l.mu.Lock()
	defer l.mu.Unlock()
	first = len(l.sent)
	for range count {
		l.sent, l.seen = append(l.sent, now.Sub(l.began)), append(l.seen, 0)
	}
	l.missing += count
	return first
}

func (l *ledger) fail(err error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.err = cmp.Or(l.err, err)
}

// check verifies a committed result that arrived at a time.
func (l *ledger) check(key, value []byte, now time.Time) {
	l.mu.Lock()
	defer l.mu.Unlock()
	n, err := strconv.Atoi(string(key))
	switch {
	case l.err != nil:
	case err != nil || n < 0 || n >= len(l.sent):
		l.err = fmt.Errorf("%w: no input has the key %q", errWrong, key)
	case l.job == countJob:
		l.err = l.checkCount(n, value, now)
	default:
		l.err = l.checkValue(n, value, now)
	}
}

func (l *ledger) checkValue(n int, value []byte, now time.Time) error {
	var want [valueSize]byte
	binary.BigEndian.PutUint64(want[:], uint64(n))
	want[stepsAt] = byte(l.job.steps)
	if !bytes.Equal(value, want[:]) {
		return fmt.Errorf("%w: record %d has the value %x", errWrong, n, value)
	}
	if l.seen[n] != 0 {
		return fmt.Errorf("%w: record %d", errRepeated, n)
	}
	l.seen[n], l.missing = now.Sub(l.began), l.missing-1
	return nil
}

// checkCount takes a count of c as the result of the group's first c records, because a system may skip updates.
func (l *ledger) checkCount(group int, value []byte, now time.Time) error {
	if group >= groups || len(value) != 8 {
		return fmt.Errorf("%w: group %d has the value %x", errWrong, group, value)
	}
	count, sent := int(binary.BigEndian.Uint64(value)), (len(l.sent)-group+groups-1)/groups
	if count > sent {
		return fmt.Errorf("%w: group %d has the count %d after %d records", errWrong, group, count, sent)
	}
	if count <= l.counts[group] {
		return fmt.Errorf("%w: group %d has the count %d after the count %d", errRepeated, group, count, l.counts[group])
	}
	for ; l.counts[group] < count; l.counts[group]++ {
		l.seen[group+groups*l.counts[group]], l.missing = now.Sub(l.began), l.missing-1
	}
	return nil
}

// await waits for the results of all records so far. It fails at the first incorrect one, or if none arrives for the given time.
func (l *ledger) await(ctx context.Context, patience time.Duration) error {
	for progressAt, previous := time.Now(), 0; ; {
		l.mu.Lock()
		missing, err := l.missing, l.err
		l.mu.Unlock()
		switch {
		case missing == 0 || err != nil:
			return err
		case missing != previous:
			progressAt, previous = time.Now(), missing
		case time.Since(progressAt) > patience:
			return fmt.Errorf("%w: %d records have no result, and none has arrived for %v", errMissing, missing, patience)
		}
		if err := sleep.For(ctx, 10*time.Millisecond); err != nil {
			return err
		}
	}
}

// latencies returns the sorted latencies of the last records, whose results must have arrived.
func (l *ledger) latencies(count int) (sorted []time.Duration) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for n := len(l.sent) - count; n < len(l.sent); n++ {
		sorted = append(sorted, l.seen[n]-l.sent[n])
	}
	slices.Sort(sorted)
	return sorted
}
