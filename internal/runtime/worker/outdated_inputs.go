package worker

import (
	"context"
	"maps"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/internal/dataflow/task"
	"github.com/weirstream/weir/internal/kafka/client"
	"github.com/weirstream/weir/internal/sys/sleep"
)

// outdatedInputs keeps the way in which the worker fetches from changing the order in which a task reads its inputs.
//
// A task with several inputs orders their records by event time. It waits for an input whose end offset shows unfetched records, and
// otherwise continues without it. So it depends on recent end offsets. It has them while a fetch request for each input waits at its
// broker, and every response reaches the task at once. Anything else is a gap, after which one input can deliver new records while
// another seems to have none. A record would be joined with a table that lacks the rows written meanwhile. There are four kinds of gap:
//
//   - The task was not running. Its end offsets are listed before its stores are restored, which can take minutes.
//   - An input is paused, or not yet part of a fetch request again, or a seek has discarded the fetches.
//   - A poll or a response has reached its limit, perhaps before the partition of an input, or had no room for a large batch.
//   - The worker has not polled for a while, and the client sends no fetch to a broker while it buffers a response. With one broker this
//     is harmless: each response describes all inputs at the same moment, however old it is.
//
// Waiting for a new fetch response does not help. A broker without new records sends none, and franz-go omits partitions that are empty or
// whose leader has moved. So the rule rests on no response and no deadline:
//
//	After a gap, a record passes an empty input only if it was known to exist before the gap, or before the last listing of end offsets.
//
// A listing that began after the last gap lifts the restriction. One that overlaps a gap still admits more records, so a worker whose
// gaps never end makes progress, and one listing admits a whole backlog. A task has one listing at a time. While an input has no leader,
// its task waits; other tasks continue.
//
// Without a gap, a lookup can still pass a row that is on its way from a more distant broker. That counts as out of order, and
// OrderWait prevents it. Restricting every record would prevent it too, and would need no list of gaps, but would cost most joins more
// requests.
//
// It belongs to the worker goroutine. An abort discards it together with the tasks.
type outdatedInputs struct {
	tasks   map[*task.Task]*listing // the restricted tasks; nil while no listing is in progress
	polled  time.Time               // end of the last poll
	chosen  bool                    // the time since then is due to batching or an early commit
	partial bool                    // that poll left records in the client or on a broker
}

// A listing is a request for the last stable offsets of one task's inputs.
type listing struct {
	task    *task.Task
	known   []int64 // the end offsets when it began, by input
	missing int     // number of inputs without a response
	final   bool    // no gap has overlapped it
}

// A stableOffset is the response to a listing for one input.
type stableOffset struct {
	listing *listing
	topic   string
	offset  int64
}

const (
	// The longest times between two polls that are no gap. An optimization must not add more than processing one small fetch can take.
	// Ordinary commits and steps get more, because a busy worker would otherwise list offsets without a break.
	maxChosenPollGap = time.Millisecond
	maxPollGap       = tick
	// listOffsetsBackoff is the time between attempts to list an offset, after the second.
	listOffsetsBackoff = 100 * time.Millisecond
)

// gap restricts tasks to the records that they know of.
func (o *outdatedInputs) gap(tasks ...*task.Task) {
	for _, t := range tasks {
		switch l, restricted := o.tasks[t]; {
		case l != nil:
			l.final = false
		case !restricted && len(t.InputList()) > 1:
			o.tasks[t] = nil
			t.RestrictOrder(t.EndOffsets())
		}
	}
}

// isListing reports whether a listing is in progress.
func (o *outdatedInputs) isListing() bool {
	for _, l := range o.tasks {
		if l != nil {
			return true
		}
	}
	return false
}

// noticePollGap checks the time since the last poll. It must be called before a task learns of an end offset.
func (f *fetcher) noticePollGap() {
	o := &f.outdated
	if since := time.Since(o.polled); (since > maxPollGap || o.chosen && since > maxChosenPollGap) && !f.session.client.HasOneBroker() {
		o.gap(f.tasks.running...)
	}
}

// beforePoll starts the listings that are needed. It asks each leader separately, so that an unavailable broker blocks only its own tasks.
func (f *fetcher) beforePoll() {
	f.noticePollGap()
	o, byLeader := &f.outdated, map[int32]map[client.TopicPartition]*listing{}
	for t, l := range o.tasks {
		if !f.tasks.isRunning(t) {
			delete(o.tasks, t)
			continue
		}
		gapEnded := !o.partial && !slices.ContainsFunc(t.InputList(), f.unpaused.isLeftOut)
		if l != nil || !gapEnded && !t.HasRestrictedRecords() {
			continue
		}
		l = &listing{task: t, known: t.EndOffsets(), missing: len(t.InputList()), final: gapEnded}
		o.tasks[t] = l
		for _, in := range t.InputList() {
			p := client.TopicPartition{Topic: in.Topic, Partition: in.Partition}
			leader := f.session.client.Leader(p)
			if byLeader[leader] == nil {
				byLeader[leader] = map[client.TopicPartition]*listing{}
			}
			byLeader[leader][p] = l
		}
	}
	for leader, listings := range byLeader {
		go f.listStableOffsets(f.session.ctx, leader, listings)
	}
}

// afterPoll notices a partial poll or response. It must be called before the tasks receive the records.
func (f *fetcher) afterPoll(fetches kgo.Fetches, limit int) {
	o := &f.outdated
	o.polled, o.chosen, o.partial = time.Now(), f.batcher.enabled, limit != noLimit && fetches.NumRecords() >= limit
	fetches.EachPartition(func(p kgo.FetchTopicPartition) {
		if n := len(p.Records); n > 0 && p.Records[n-1].Offset+1 < p.LastStableOffset {
			o.partial = true
		}
	})
	if f.session.client.MayHaveOmitted() || o.partial {
		o.gap(f.tasks.running...)
	}
}

// listStableOffsets sends the partitions' offsets to the worker goroutine. It retries until it has all of them or the session ends.
func (f *fetcher) listStableOffsets(ctx context.Context, leader int32, listings map[client.TopicPartition]*listing) {
	for backoff := time.Duration(0); ; leader, backoff = -1, listOffsetsBackoff { // the leader may have moved
		var listed []stableOffset
		for p, offset := range client.LastStableOffsets(ctx, f.cfg.AdminClient, leader, slices.Collect(maps.Keys(listings))) {
			if l := listings[p]; l != nil {
				listed = append(listed, stableOffset{l, p.Topic, offset})
				delete(listings, p)
			}
		}
		select {
		case f.stableOffsets <- listed:
			f.waker.wake()
		case <-ctx.Done():
		}
		if len(listings) == 0 || sleep.For(ctx, backoff) != nil {
			return
		}
	}
}

// applyStableOffsets passes offsets to their tasks, unless those have been closed.
func (f *fetcher) applyStableOffsets(listed []stableOffset) {
	for _, r := range listed {
		l, t := r.listing, r.listing.task
		if !f.tasks.isRunning(t) {
			continue
		}
		t.Add(r.topic, nil, r.offset)
		switch l.missing--; {
		case l.missing > 0:
		case l.final:
			delete(f.outdated.tasks, t)
			t.RestrictOrder(nil)
		default:
			f.outdated.tasks[t] = nil
			t.RestrictOrder(l.known)
		}
	}
}
