package query

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"iter"
	"math"
	"sync"
)

// lookUp answers a request for one key. If the producer may have used another partitioner than the declared one, a key is
// absent only once every partition has reported so. A cursor is a position among the key's rows and names no partition, so
// each page repeats the search.
func lookUp(ctx context.Context, s Store, r Request, fetch PartitionFunc, parallelism int) (Result, error) {
	expected, err := s.PartitionOf(r.Key)
	if err != nil {
		return Result{}, fmt.Errorf("store %s: cannot determine the partition of the key: %w", s.Name, err)
	}
	if !s.PartitionIsHint {
		return fetch(ctx, expected, r)
	}
	first, failure := firstRows(ctx, expected, r, fetch)
	if len(first.Rows) > 0 || failure != nil && !isBeyondHistory(r, failure) {
		return first, failure
	}
	others := inOrder(ctx, s.Partitions-1, parallelism, func(ctx context.Context, partition int32) (Result, error) {
		if partition >= expected {
			partition++
		}
		return probe(ctx, partition, r, fetch)
	})
	for a, err := range others {
		if err != nil {
			failure = cmp.Or(failure, fmt.Errorf("store %s: the key is not on its expected partition %d, and another partition "+
				"could not be searched: %w", s.Name, expected, err))
		} else if len(a.Rows) > 0 {
			return a, nil
		}
	}
	return first, failure
}

// firstRows skips empty pages, which a holder returns when it runs out of time among expired rows.
func firstRows(ctx context.Context, partition int32, r Request, fetch PartitionFunc) (Result, error) {
	for {
		a, err := fetch(ctx, partition, r)
		if err != nil || len(a.Rows) > 0 || len(a.Next) == 0 {
			return a, err
		}
		r.Page = a.Next
	}
}

// probe searches a partition on which the key is not expected. Each partition has its own watermark, and one whose history is too
// short for the request matters only if it holds the key.
func probe(ctx context.Context, partition int32, r Request, fetch PartitionFunc) (Result, error) {
	a, err := firstRows(ctx, partition, r, fetch)
	if isBeyondHistory(r, err) {
		r.Start, r.End, r.Page, r.Limit = math.MinInt64, math.MaxInt64, nil, 1
		if versions, err := firstRows(ctx, partition, r, fetch); err != nil || len(versions.Rows) == 0 {
			return versions, err
		}
	}
	return a, err
}

func isBeyondHistory(r Request, err error) bool {
	return r.Kind == Versions && errors.Is(err, ErrRejected)
}

// inOrder yields f(0) to f(n-1) and runs up to parallelism calls ahead. The fixed order lets a key that is stored on several
// partitions resolve to the same one each time.
func inOrder(ctx context.Context, n int32, parallelism int, f func(context.Context, int32) (Result, error)) iter.Seq2[Result, error] {
	type result struct {
		answer Result
		err    error
	}
	return func(yield func(Result, error) bool) {
		var calls sync.WaitGroup
		defer calls.Wait()
		ctx, cancel := context.WithCancel(ctx)
		defer cancel()
		var pending []chan result
		for next := int32(0); next < n || len(pending) > 0; pending = pending[1:] {
			for ; next < n && len(pending) < parallelism; next++ {
				i, done := next, make(chan result, 1)
				pending = append(pending, done)
				call := func() {
					a, err := f(ctx, i)
					done <- result{a, err}
				}
				if parallelism > 1 {
					calls.Go(call)
				} else {
					call()
				}
			}
			if r := <-pending[0]; !yield(r.answer, r.err) {
				return
			}
		}
	}
}
