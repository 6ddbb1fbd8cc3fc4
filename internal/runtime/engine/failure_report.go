package engine

import (
	"context"
	"errors"
	"sync/atomic"
	"time"

	"github.com/weirstream/weir/internal/data/redact"
	"github.com/weirstream/weir/internal/query/activity"
	"github.com/weirstream/weir/internal/sys/sleep"
)

// A failure is a reason for not being ready that needs attention, unlike a start, or a restore that makes progress.
type failure struct {
	kind string // of the part that fails
	error
}

func (f failure) Unwrap() error { return f.error }

// failure returns why the instance or one of its captures needs attention, or the zero value.
func (e *Engine) failure() failure {
	if f, ok := errors.AsType[failure](e.Ready()); ok {
		return f
	}
	if e.cfg.CaptureFailure != nil {
		if err := e.cfg.CaptureFailure(); err != nil {
			return failure{"capture", err}
		}
	}
	return failure{}
}

// A failureReport publishes an instance's failure in its group metadata, where commands find it without a port. The group also forgets it
// with the instance.
//
// Only a rebalance changes that metadata. So a change must last before it is published, and restores are left out: in a rolling restart,
// the rebalance after one instance's restore would wait for the next instance, which has just stopped. A new text is a change only if
// another kind of part fails, because the text alternates while several tasks or sinks are failing.
type failureReport struct {
	check  func() failure
	rejoin func()

	published atomic.Value // string
}

const (
	failureCheckInterval = time.Second
	checksBeforeReport   = 5
)

// text returns what /readyz says about the failure, or "". It is safe for concurrent use.
func (r *failureReport) text() string {
	text, _ := r.published.Load().(string)
	return text
}

func (r *failureReport) run(ctx context.Context) error {
	publishedKind := ""
	for differing := 0; sleep.For(ctx, failureCheckInterval) == nil; {
		f, text := r.check(), ""
		if f.error != nil {
			text = activity.ErrorText(errors.New(redact.Public(f)))
		}
		if f.kind == publishedKind {
			differing = 0
			r.published.Store(text) // for the next rebalance, whatever its cause
		} else if differing++; differing == checksBeforeReport {
			differing, publishedKind = 0, f.kind
			r.published.Store(text)
			r.rejoin()
		}
	}
	return nil
}
