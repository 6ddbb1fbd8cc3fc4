package take

import (
	"context"
	"slices"
	"time"

	"github.com/weirstream/weir/internal/data/eventtime"
	"github.com/weirstream/weir/internal/dataflow/flow"
	"github.com/weirstream/weir/internal/dataflow/graph"
	"github.com/weirstream/weir/internal/dataflow/repartition"
	"github.com/weirstream/weir/internal/kafka/client"
	"github.com/weirstream/weir/internal/kafka/topicio"
	"github.com/weirstream/weir/internal/storage/inventory"
	"github.com/weirstream/weir/internal/sys/sleep"
)

// alignMargin is the time for a request to reach all instances, and again for their last records to pass the repartition topics.
const alignMargin = time.Second

// maxClockWait is how long a source with no more than eventtime.MaxVoters unprocessed records may wait for the clock to reach their times.
const maxClockWait = eventtime.MaxAheadOfClock * time.Millisecond

// An Alignment makes sources stop at one order time in a drain, even if the application does not keep their order.
type Alignment struct {
	Sources []string
	UntilMs int64 // the result; 0 if the application was not running
}

// alignSources chooses the order time at which the sources stop for a drain. No task may have passed it, and each must reach it, so it is
// that of the fastest task. For a job without lag, that is the present.
//
// The time is first only announced. Earlier records may still be on their way to Kafka, and a task with a backlog may pass the time before
// it sees the request. Readers keep waiting for all their writers meanwhile, so the time can still be raised.
func (p *pause) alignSources(ctx context.Context) error {
	if !p.request.Drain {
		return nil
	}
	fastest, err := p.fastestOrderTime(ctx)
	if fastest == eventtime.Infinite {
		err = p.noteBacklog(ctx)
	}
	if err != nil {
		return err
	}
	t, now := p.taker, time.Now()
	wait, latest := t.job.OrderWait+2*alignMargin, now.Add(alignMargin).UnixMilli()
	isOrdered := fastest != eventtime.None || slices.ContainsFunc(p.subject.plan.Subs, (*graph.Sub).WritesOrdered)
	if !isOrdered || t.opts.Lease+wait > inventory.MaxLease {
		p.request.UntilMs = now.UnixMilli()
		return nil
	}
	p.request.UntilMs, p.request.LeaseMs = latest, (t.opts.Lease + wait).Milliseconds()
	if fastest > 0 { // UntilMs cannot be 0
		p.request.UntilMs = min(flow.Shift(fastest, 2*alignMargin.Milliseconds()), latest) // the commit is a little behind the task
	}
	announcement := p.request
	announcement.Subs, announcement.Held = nil, nil
	if err := p.write(ctx, announcement); err != nil {
		return err
	}
	p.since = now // so that an interrupt withdraws it
	t.progress.printf("waiting %v for the sources of %s to stop at one time", wait, t.app)
	if err := sleep.For(ctx, wait); err != nil {
		return err
	}
	return t.retry(ctx, func() error {
		fastest, err := p.fastestOrderTime(ctx)
		p.request.UntilMs = max(p.request.UntilMs, min(fastest, latest))
		return err
	})
}

// fastestOrderTime returns the highest committed order time of the tasks that write repartition topics or read aligned sources, or None.
// It is Infinite unless the application merges all aligned sources by time, because they can then agree only on the present.
func (p *pause) fastestOrderTime(ctx context.Context) (int64, error) {
	offsets, err := p.taker.readOffsets(ctx, p.subject, client.CommittedSoFar)
	if err != nil {
		return eventtime.None, err
	}
	aligned, fastest, isOrdered := p.request.Aligned, eventtime.None, map[string]bool{}
	for at, o := range offsets {
		if o.Meta.Order == "" || !p.subject.feedsRepartition(at.Topic) && !slices.Contains(aligned, at.Topic) {
			continue
		}
		position, err := repartition.ParsePosition(o.Meta.Order)
		if err != nil {
			return eventtime.None, err
		}
		fastest, isOrdered[at.Topic] = max(fastest, position.Order, position.Cut.Time), true
	}
	if len(aligned) > 0 && !p.subject.merges(aligned) || slices.ContainsFunc(aligned, func(topic string) bool { return !isOrdered[topic] }) {
		return eventtime.Infinite, nil
	}
	return fastest, nil
}

func (s *subject) feedsRepartition(topic string) bool {
	return slices.ContainsFunc(s.outline.Subs, func(sub inventory.SubOutline) bool {
		return len(sub.Repartitions) > 0 && slices.Contains(sub.Inputs, topic)
	})
}

// merges reports whether one sub-topology receives the records of all the sources, some through a repartition topic. Records wait there for
// the slowest source, so the drain cannot complete before that has caught up.
func (s *subject) merges(sources []string) bool {
	return slices.ContainsFunc(s.outline.Subs, func(sub inventory.SubOutline) bool {
		received, repartitions := slices.Clone(sub.Inputs), upstreamTopics(s.outline.Subs, sub)
		for _, topic := range repartitions {
			received = append(received, writerOf(s.outline.Subs, topic).Inputs...)
		}
		return len(repartitions) > 0 && !slices.ContainsFunc(sources, func(topic string) bool { return !slices.Contains(received, topic) })
	})
}

// noteBacklog lists how far the aligned sources must come to reach the present. A task that is still on its way would otherwise go
// unnoticed, because no records wait for it.
//
// It then lets a job without lag get there. A listed record whose time is ahead of the clock could not be processed during the drain.
func (p *pause) noteBacklog(ctx context.Context) (err error) {
	read := slices.DeleteFunc(slices.Clone(p.request.Aligned), func(topic string) bool { return !p.subject.required[topic] })
	p.backlog, err = topicio.List(ctx, p.taker.client, topicio.LastStable, read...)
	for began := time.Now(); err == nil && time.Since(began) < maxClockWait+alignMargin; err = sleep.For(ctx, retryDelay) {
		at, err := p.taker.readPositions(ctx, p.subject, client.CommittedSoFar)
		if err != nil {
			return err
		}
		if n := p.longestBacklog(at); n == 0 || n > eventtime.MaxVoters && time.Since(began) >= alignMargin {
			break
		}
	}
	return err
}

// longestBacklog returns how far any source partition is before the offset that noteBacklog has listed.
func (p *pause) longestBacklog(at *positions) (records int64) {
	for partition, end := range p.backlog {
		records = max(records, end-max(at.offsets[partition].Offset, 0))
	}
	return records
}
