// Package amazon holds what the bridges to SQS, SNS and EventBridge share. Each of these services takes up to ten messages per request,
// and reports the failure of single ones in a successful response. The package imports no AWS client, so that a program compiles only
// the one that it uses.
package amazon

import (
	"context"
	"errors"
	"slices"
	"strconv"
	"sync"
	"sync/atomic"
	"time"
)

const (
	// MaxEntries is the limit on the messages of one request.
	MaxEntries = 10
	// Concurrency is the number of parallel requests of one kind. It fits the idle connections that the SDK keeps by default.
	Concurrency = 8
	// RequestTimeout bounds a request with the SDK's retries. The SDK sets no limit, and would wait forever on a dead connection.
	RequestTimeout = time.Minute
)

// InParallel calls request for each batch, with a timeout, and returns the first error. It starts no further request after an error, but
// waits for those in flight, so that the caller learns their outcome.
func InParallel[T any](ctx context.Context, batches [][]T, request func(context.Context, []T) error) error {
	var next atomic.Int64
	var failure atomic.Pointer[error]
	var workers sync.WaitGroup
	for range min(Concurrency, len(batches)) {
		workers.Go(func() {
			for i := next.Add(1) - 1; i < int64(len(batches)) && failure.Load() == nil; i = next.Add(1) - 1 {
				bounded, cancel := context.WithTimeout(ctx, RequestTimeout)
				err := request(bounded, batches[i])
				if cancel(); err != nil {
					failure.CompareAndSwap(nil, &err)
				}
			}
		})
	}
	workers.Wait()
	if err := failure.Load(); err != nil {
		return *err
	}
	return nil
}

// EntryID returns the ID of the entry at an index of a batch request.
func EntryID(i int) *string { return new(strconv.Itoa(i)) }

// An EntryError is the failure of one entry of a batch request.
type EntryError struct {
	Code, Message string
	SenderFault   bool
}

func (e *EntryError) Error() string { return e.Code + ": " + e.Message }

// Outcomes holds the error of each entry of a batch request, or nil for one that succeeded.
type Outcomes []*EntryError

// NewOutcomes returns the outcomes of n entries, each of which has failed until the response says otherwise.
func NewOutcomes(n int) Outcomes {
	return slices.Repeat(Outcomes{{Code: "MissingResult", Message: "the response does not mention the message"}}, n)
}

// Set records the outcome of the entry with an [EntryID]. Set the failures last, so that they prevail.
func (o Outcomes) Set(id *string, failure *EntryError) {
	if i, err := strconv.Atoi(Text(id)); err == nil && i >= 0 && i < len(o) {
		o[i] = failure
	}
}

// ErrorCode returns the code of a service's error, or "".
func ErrorCode(err error) string {
	var coded interface{ ErrorCode() string }
	if errors.As(err, &coded) {
		return coded.ErrorCode()
	}
	return ""
}

// Text returns an optional string of a response, or "".
func Text(s *string) string {
	if s == nil {
		return ""
	}
	return *s
}
