package worker

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/checkpoint"
	"github.com/weirstream/weir/internal/kafka/assignor"
	"github.com/weirstream/weir/internal/kafka/client"
)

const (
	pollRecords = 20_000                // records taken from the client at a time
	stepRecords = 1_000                 // records processed between two looks at the clock
	tick        = 50 * time.Millisecond // how long a poll waits at most
)

// poll takes what was fetched and gives it to the tasks. It waits only if there
// is nothing to do.
func (w *Worker) poll(ctx context.Context) error {
	var fetches kgo.Fetches
	if ready, queued := w.busy(); ready {
		//lint:ignore SA1012 nil means: do not wait
		fetches = w.client.Poll(nil, max(pollRecords-queued, 1)) // never none: to poll is also to hold rebalances back
	} else {
		pctx, cancel := w.sleepable(ctx, w.patience())
		fetches = w.client.Poll(pctx, pollRecords)
		cancel()
	}
	if err := w.fetchErrors(fetches); err != nil {
		return err
	}
	got := false
	fetches.EachPartition(func(p kgo.FetchTopicPartition) {
		if t := w.readers[input{p.Topic, p.Partition}]; t != nil {
			t.Add(p.Topic, p.Records, p.LastStableOffset)
			got = got || len(p.Records) > 0
		}
	})
	if got {
		if err := w.cfg.Hook.Reach(checkpoint.AfterPoll); err != nil {
			return err
		}
	}
	w.throttle()
	now := time.Now().UnixMilli()
	for _, t := range w.running {
		t.Tick(now, false, w.ask)
	}
	return nil
}

// busy reports whether a task has something to do, and how many records wait for
// those that have.
func (w *Worker) busy() (ready bool, queued int) {
	for _, t := range w.running {
		if !t.Ready() {
			continue
		}
		ready = true
		for _, in := range t.InputList() {
			queued += in.Queued()
		}
	}
	return ready, queued
}

// throttle stops fetching inputs of which there is enough, until there is not. A
// task that waits for one of its inputs would queue all that the others hold, and
// one whose database is away would fill its log.
func (w *Worker) throttle() {
	var stop, resume map[string][]int32
	for _, t := range w.running {
		enough := pollRecords
		if w.cfg.Databases != nil && w.cfg.Databases.Crowded(t.ID) {
			enough = -1
		}
		for _, in := range t.InputList() {
			if !in.Crowded(enough) {
				continue
			}
			list := &resume
			if in.Held {
				list = &stop
			}
			if *list == nil {
				*list = map[string][]int32{}
			}
			(*list)[in.Topic] = append((*list)[in.Topic], in.Partition)
		}
	}
	if stop != nil {
		w.client.Pause(stop)
	}
	if resume != nil {
		w.client.GoOn(resume)
	}
}

// patience is how long a poll may wait.
func (w *Worker) patience() time.Duration {
	if w.began.IsZero() {
		return tick
	}
	return min(tick, max(time.Until(w.due()), time.Microsecond))
}

// fetchErrors tells errors that pass from those that stop the app.
func (w *Worker) fetchErrors(fetches kgo.Fetches) (fatal error) {
	fetches.EachError(func(topic string, partition int32, err error) {
		var topology *assignor.TopologyError
		var session *kgo.ErrGroupSession
		var lost *kgo.ErrDataLoss
		switch {
		case fatal != nil || errors.Is(err, context.DeadlineExceeded) || errors.Is(err, context.Canceled):
		case errors.As(err, &topology):
			fatal = topology
		case errors.Is(err, kerr.FencedInstanceID):
			fatal = w.displaced(err)
		case errors.Is(err, kerr.OffsetOutOfRange):
			fatal = w.outOfRange(topic, partition, err)
		case client.Permanent(err):
			fatal = w.refused(topic, partition, err)
		case errors.As(err, &lost):
			fatal = w.lostWhileRead(lost)
		case errors.As(err, &session):
			if fatal = w.client.TooLarge(w.lasting, err); fatal != nil {
				return
			}
			w.cfg.Log.Warn("the group session ended; joining again", "worker", w.cfg.Client.Instance, "error", err)
		case errors.Is(err, kgo.ErrClientClosed):
			fatal = &errRebuild{err}
		default:
			w.cfg.Log.Warn("cannot fetch for now", "topic", topic, "partition", partition, "error", err)
		}
	})
	return fatal
}

// outOfRange says what to do about a position outside of the log. A worker that was away for a while may have lost the
// task to another, which went on and purged: so it joins anew. If the committed offset is outside too, records were lost,
// and the task says so when it cannot start.
func (w *Worker) outOfRange(topic string, partition int32, err error) error {
	if w.readers[input{topic, partition}] == nil {
		return nil // of a fetch that was under way when the task was given up
	}
	return &errRebuild{fmt.Errorf("topic %s, partition %d: the position is outside of the log: %w", topic, partition, err)}
}

// work lets each task with something to do do some of it, in turn, until none
// has more, a commit is due, or it is time to look around.
func (w *Worker) work(ctx context.Context) error {
	until := time.Now().Add(tick)
	for more := true; more && ctx.Err() == nil && time.Now().Before(until); {
		more = false
		for range w.running {
			t := w.pace.next(w.running)
			if !t.Ready() {
				continue
			}
			again, err := w.step(t)
			if err != nil {
				return w.notNow(ctx, err)
			}
			if more = more || again; w.pace.long || w.pace.full() || time.Since(w.began) > tick && w.commitDue() {
				return w.cfg.Hook.Reach(checkpoint.AfterProcess)
			}
		}
		if more && w.commitDue() {
			return w.cfg.Hook.Reach(checkpoint.AfterProcess)
		}
	}
	if !w.began.IsZero() {
		return w.cfg.Hook.Reach(checkpoint.AfterProcess)
	}
	return nil
}

// An answer says where a partition ended.
type answer struct {
	topic     string
	partition int32
	sentAt    int64
	end       int64
}

// ask asks for a partition's end, to tell idle from slow.
func (w *Worker) ask(topic string, partition int32) {
	sent := time.Now().UnixMilli()
	go func() {
		ctx, cancel := context.WithTimeout(context.Background(), 10*time.Second)
		defer cancel()
		ends, err := w.cfg.Admin.ListEndOffsets(ctx, topic)
		if o, ok := ends.Lookup(topic, partition); err == nil && ok && o.Err == nil {
			select {
			case w.answers <- answer{topic, partition, sent, o.Offset}:
				w.wake()
			case <-ctx.Done():
			}
		}
	}()
}

// receive takes what others have brought: opened tasks, and answers.
func (w *Worker) receive(ctx context.Context) error {
	for {
		select {
		case o := <-w.opened:
			if err := w.start(ctx, o); err != nil {
				return err
			}
		case a := <-w.answers:
			if t := w.readers[input{a.topic, a.partition}]; t != nil {
				t.Answer(a.topic, a.sentAt, a.end)
			}
		default:
			return nil
		}
	}
}
