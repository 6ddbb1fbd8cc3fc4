package main

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

// A watch reads the committed results, and remembers when they arrived.
type watch struct {
	client *kgo.Client

	mu       sync.Mutex
	arrivals map[int32][]time.Time // by partition
	ages     []age
}

// An age is how old the input of a result was when that arrived.
type age struct {
	at  time.Time
	old time.Duration
}

func newWatch(addrs []string) (*watch, error) {
	client, err := kgo.NewClient(kgo.SeedBrokers(addrs...), kgo.ConsumeTopics(counts.Name), kgo.FetchIsolationLevel(kgo.ReadCommitted()),
		kgo.FetchMaxWait(100*time.Millisecond), kgo.MetadataMinAge(100*time.Millisecond))
	if err != nil {
		return nil, err
	}
	return &watch{client: client, arrivals: map[int32][]time.Time{}}, nil
}

// read goes on until ctx ends.
func (w *watch) read(ctx context.Context) {
	for ctx.Err() == nil {
		fetched := w.client.PollFetches(ctx)
		now := time.Now()
		w.mu.Lock()
		fetched.EachPartition(func(p kgo.FetchTopicPartition) {
			if len(p.Records) == 0 {
				return
			}
			w.arrivals[p.Partition] = append(w.arrivals[p.Partition], now)
			for _, r := range p.Records {
				w.ages = append(w.ages, age{now, now.Sub(r.Timestamp)})
			}
		})
		w.mu.Unlock()
	}
}

// pauses returns the longest time without a result, of each task, that was not over when an interval began.
func (w *watch) pauses(tasks int, from, to time.Time) (list []time.Duration) {
	w.mu.Lock()
	defer w.mu.Unlock()
	for p := range int32(tasks) {
		list = append(list, longest(w.arrivals[p], from, to))
	}
	slices.Sort(list)
	return list
}

// flows reports whether each task has had a result since a moment.
func (w *watch) flows(tasks int, since time.Time) bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	for p := range int32(tasks) {
		if n := len(w.arrivals[p]); n == 0 || w.arrivals[p][n-1].Before(since) {
			return false
		}
	}
	return true
}

// longest returns the longest time between two arrivals, of which the later one is in an interval. One that is still missing at
// the end counts as if it came then.
func longest(arrivals []time.Time, from, to time.Time) (most time.Duration) {
	last := from
	for _, at := range arrivals {
		if at.After(to) {
			break
		}
		if at.After(from) {
			most = max(most, at.Sub(last))
		}
		last = at
	}
	return max(most, to.Sub(last))
}

// agesWithin returns how old the results were that arrived in an interval, the youngest first.
func (w *watch) agesWithin(from, to time.Time) (list []time.Duration) {
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, a := range w.ages {
		if a.at.After(from) && a.at.Before(to) {
			list = append(list, a.old)
		}
	}
	slices.Sort(list)
	return list
}

// forget drops what was before a moment.
func (w *watch) forget(before time.Time) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.ages = slices.DeleteFunc(w.ages, func(a age) bool { return a.at.Before(before) })
}
