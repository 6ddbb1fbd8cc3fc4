package streamtest

import (
	"slices"
	"time"

	"github.com/weirstream/weir/internal/dataflow/task"
)

// Advance moves the watermark of every source partition to at, closes the windows that are due, and commits. It never
// moves event time backward.
//
// Previously sent records are processed first. A topic that the app both writes and reads advances after the sources
// upstream of it.
func (d *Driver) Advance(at time.Time) {
	d.t.Helper()
	d.beginStep()
	ms := at.UnixMilli()
	d.drain()
	d.advancing = &ms
	for _, d.deferred = range advanceRounds(d.plan) {
		d.applyTimeOverrides()
		d.drain()
	}
	d.advancing = nil
	d.crashIfDue()
}

// Sleep advances the simulated wall clock by p and commits. Wall-clock timers fire, sources may become idle, and event
// time advances if the watermark strategy enables that for idle sources. While the app is stopped (see Fails), only the
// clock advances, which simulates downtime.
func (d *Driver) Sleep(p time.Duration) {
	d.t.Helper()
	d.beginStep()
	d.commit() // records in open transactions must arrive before timeouts fire
	end := d.now + p.Milliseconds()
	for i := int64(0); d.now < end && d.stopped == nil; i++ {
		d.now = min(end, d.now+d.tick(i, p))
		d.tickTasks()
	}
	d.now = max(d.now, end)
	d.crashIfDue()
}

// tickTasks passes the time to the tasks and commits. Like a broker, it answers their requests for end offsets one by one,
// so that operators downstream see each partition go idle on its own.
func (d *Driver) tickTasks() {
	var requests []topicPartition
	for _, t := range d.tasks() {
		t.Tick(d.now, false, func(topic string, partition int32) { requests = append(requests, topicPartition{topic, partition}) })
	}
	d.idleRng.Shuffle(len(requests), func(i, j int) { requests[i], requests[j] = requests[j], requests[i] })
	if d.opts.reverseIdle {
		slices.Reverse(requests)
	}
	for _, at := range requests {
		for _, t := range d.tasks() {
			if in := t.Input(at.topic); in != nil && in.Partition == at.partition {
				t.ReportEndOffset(at.topic, d.now, d.broker.log(at.topic, at.partition).end())
			}
		}
		d.commit()
	}
	d.commit()
}

// tick returns the i-th clock increment of a sleep, in ms. Increments are small enough to detect idleness at first, and
// larger for the rest of a long sleep.
func (d *Driver) tick(i int64, p time.Duration) int64 {
	fine, longest := int64(100), int64(0)
	for _, n := range d.plan.Nodes {
		if n.Reader == nil || n.Reader.Strategy.IdleMs() == 0 {
			continue
		}
		fine = min(fine, max(1, n.Reader.Strategy.IdleMs()/10))
		longest = max(longest, n.Reader.Strategy.IdleMs())
	}
	if i*fine <= 2*longest {
		return fine
	}
	return max(fine, p.Milliseconds()/100)
}

// Finish signals the end of input, as App.RunUntilEnd does, which closes all open windows. Records sent afterwards are
// processed only after a Crash. Wall-clock timers that are not due yet stay pending. The clock advances until all
// MapDurable calls have finished their retries.
func (d *Driver) Finish() {
	d.t.Helper()
	if d.inBacklog {
		d.bounded = true
		return
	}
	d.drain()
	d.bounded = true
	d.runToEnd()
}

// runToEnd processes what is left of a bounded input.
func (d *Driver) runToEnd() {
	d.t.Helper()
	d.applyTimeOverrides()
	d.commit()
	d.awaitRetries()
	for _, t := range d.tasks() {
		t.LogPendingTimers()
	}
}

// applyTimeOverrides applies a preceding Finish or an ongoing Advance to the current tasks.
func (d *Driver) applyTimeOverrides() {
	end := func(topic string, partition int32) int64 { return d.broker.log(topic, partition).end() }
	for _, t := range d.tasks() {
		if d.bounded {
			t.SetLimits(func(in *task.Input) task.Limit { return task.FinalLimit(in, end) })
		}
		if d.advancing != nil {
			t.Advance(*d.advancing, d.deferred...)
		}
	}
}

func (d *Driver) tasks() (all []*task.Task) {
	for _, w := range d.workers {
		all = append(all, w.tasks...)
	}
	return all
}
