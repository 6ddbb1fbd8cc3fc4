package take

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/google/uuid"
	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/weirstream/weir/internal/data/remedy"
	"github.com/weirstream/weir/internal/kafka/client"
	"github.com/weirstream/weir/internal/storage/inventory"
)

// pause asks the instances to pause, through the inventory.
type pause struct {
	taker    *taker
	subject  *subject
	tail     *inventory.Tail // nil if the job needs no pause
	request  inventory.Pause
	since    time.Time // when the request was first sent; zero while the job is stopped
	written  bool      // the inventory holds request
	deadline time.Time // when to give up

	backlog map[client.TopicPartition]int64 // see noteBacklog
}

// newPause reads the inventory topic to its end, so that this time is not part of the pause.
func (t *taker) newPause(ctx context.Context, s *subject) (p *pause, err error) {
	p = &pause{taker: t, subject: s}
	p.request = inventory.Pause{ID: uuid.NewString(), LeaseMs: t.opts.Lease.Milliseconds(), Drain: t.opts.Drain, Aligned: t.aligned}
	if t.opts.Drain {
		first := s.drainState(nil)
		p.request.Subs, p.request.Held = first.paused, first.held
	}
	if len(s.internal)+len(t.aligned) == 0 {
		return p, nil
	}
	if p.tail, err = t.inventoryLog().Tail(); err != nil {
		return nil, err
	}
	if err := t.retry(ctx, func() error { return p.tail.Sync(ctx) }); err != nil {
		p.close()
		return nil, err
	}
	return p, nil
}

func (p *pause) close() {
	if p.tail != nil {
		p.tail.Close()
	}
}

// requestIfRunning writes the request if the consumer group has members.
func (p *pause) requestIfRunning(ctx context.Context) error {
	if p.tail == nil || p.written {
		return nil
	}
	t := p.taker
	if p.since.IsZero() {
		groups, err := t.admin.DescribeGroups(ctx, t.app)
		if err == nil {
			err = groups[t.app].Err
		}
		switch {
		case err != nil && !errors.Is(err, kerr.GroupIDNotFound):
			return fmt.Errorf("cannot describe consumer group %s: %w", t.app, err)
		case len(groups[t.app].Members) == 0:
			return nil
		case !t.job.ExactlyOnce && !t.stopping:
			return fmt.Errorf("application %s is running with the at-least-once guarantee, so its state can be ahead of its offsets; "+
				"stop it cleanly, wait until its consumer group is empty, and try again", t.app)
		}
		if inv, _ := p.tail.Current(); inv != nil && p.request.Drain {
			if err := inv.CheckDrainable(t.app); err != nil {
				return err
			}
		}
		if err := p.alignSources(ctx); err != nil {
			return err
		}
		t.progress.printf("pausing %s for at most %v", t.app, t.opts.Lease)
		p.since = time.Now()
		p.deadline = p.since.Add(t.opts.Lease)
	}
	err := p.write(ctx, p.request)
	p.written = err == nil
	return err
}

func (p *pause) write(ctx context.Context, request inventory.Pause) error {
	if err := p.tail.SetPause(ctx, func(*inventory.Pause) *inventory.Pause { return &request }); err != nil {
		return fmt.Errorf("cannot ask application %s to pause: %w", p.taker.app, err)
	}
	return nil
}

// resume withdraws the request, and returns how long it was in effect.
func (p *pause) resume(ctx context.Context) time.Duration {
	if p.since.IsZero() {
		return 0
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), cleanupTimeout)
	defer cancel()
	err := p.tail.SetPause(ctx, func(current *inventory.Pause) *inventory.Pause {
		if current != nil && current.ID != p.request.ID {
			return current // of another savepoint
		}
		return nil
	})
	lease := p.taker.opts.Lease
	if err != nil {
		p.taker.progress.printf("warning: cannot end the pause, so the job resumes when the lease of %v expires: %v", lease, err)
		return lease
	}
	paused := min(time.Since(p.since), lease)
	p.taker.progress.printf("resumed after %v", paused.Round(time.Millisecond))
	return paused
}

// explainNotDrained makes the rejection final if the job is stopped, because waiting would not help.
func (p *pause) explainNotDrained(reason error) error {
	if !p.since.IsZero() {
		return reason
	}
	return fmt.Errorf("application %s is stopped and %w: %s"+remedy.List(
		"start it and take the savepoint while it runs",
		"omit --drain",
	),
		p.taker.app, ErrNotDrained, reason.Error())
}

// drainHint is the end of the error of a cut that has timed out.
func (p *pause) drainHint() string {
	if !p.request.Drain {
		return ""
	}
	return ". A drain also needs each source partition to catch up with the fastest; streamrun why names one that is behind"
}
