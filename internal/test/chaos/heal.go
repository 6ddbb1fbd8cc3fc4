package main

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"math"
	"os"
	"path/filepath"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/weirstream/weir/checkpoint"
	"github.com/weirstream/weir/internal/sys/sleep"
	"github.com/weirstream/weir/internal/test/chaos/job"
	"github.com/weirstream/weir/internal/test/chaos/process"
	"github.com/weirstream/weir/internal/test/verify"
)

// The wait for lag 0 is bounded by how long it sees no progress: a loaded machine processes slowly.
const (
	stallLimit = 90 * time.Second
	healLimit  = time.Hour
)

// A healing is how the application came to rest.
type healing struct {
	offsets map[string]map[int32]checkpoint.Offset
	oracle  job.Oracle
	records int64 // of input
	last    *process.Instance
}

// alone leaves one instance with a broker that is well: the last, from then on. The others die at that moment, with data
// still flowing, so that their sessions and transactions must time out.
func (g *rig) alone(ctx context.Context) (last *process.Instance, since time.Time, err error) {
	for len(g.living()) < 2 { // someone must die
		if err := g.start(g.idle()[0]); err != nil {
			return nil, since, err
		}
		if _, err := g.steady(ctx); err != nil {
			return nil, since, err
		}
	}
	if err := sleep.For(ctx, time.Second); err != nil { // into transactions, most likely
		return nil, since, err
	}
	living := g.living()
	if len(living) == 0 {
		return nil, since, fmt.Errorf("no instance lives; logs are in %s", g.dir)
	}
	last = g.pick(living)
	var l faultLine
	since = time.Now()
	for _, s := range living {
		if s != last {
			g.kill(ctx, s, &l)
		}
	}
	g.report.say("healed: %s is left to finish; %d others died, %d of them in transactions", last.Process.Name, l.Kills, l.Open)
	return last, since, nil
}

// takeOver goes on with a run that was kept, with one of its instances.
func (g *rig) takeOver(ctx context.Context, reader *verify.Reader) (*healing, error) {
	for _, s := range g.slots {
		kept := filepath.Join(g.from, filepath.Base(s.Dir))
		if _, err := os.Stat(kept); errors.Is(err, fs.ErrNotExist) {
			continue
		}
		if err := os.CopyFS(s.Dir, os.DirFS(kept)); err != nil {
			return nil, fmt.Errorf("cannot take over the state of %s: %w", s.Name, err)
		}
	}
	if err := errors.Join(g.inSync(ctx), g.disband(ctx)); err != nil {
		return nil, err
	}
	last := g.slots[0]
	if err := g.start(last); err != nil {
		return nil, err
	}
	return g.heal(ctx, reader, last, time.Now())
}

// disband removes the members that died with the brokers from the group: brokers that are overloaded while they start can miss
// that such a member does not come back (Kafka 4.2.2: "Ignored load completion").
func (g *rig) disband(ctx context.Context) error {
	groups, err := g.view.admin.DescribeGroups(ctx, g.app.Name)
	if err != nil {
		return err
	}
	leave := kadm.LeaveGroup(g.app.Name).Reason("they are dead")
	for _, m := range groups[g.app.Name].Members {
		if m.InstanceID != nil {
			leave = leave.InstanceIDs(*m.InstanceID)
		}
	}
	_, err = g.view.admin.LeaveGroup(ctx, leave)
	return err
}

// heal waits until the last instance has done everything there is to do.
func (g *rig) heal(ctx context.Context, r *verify.Reader, last *process.Instance, began time.Time) (*healing, error) {
	replayed := last.Now().Replayed
	m := g.resumed(ctx, began)
	restoring := g.restoring(ctx, last)
	h, err := g.drain(ctx, r)
	if err != nil {
		last.Dump()
		return nil, fmt.Errorf("after %v alone with a healthy broker, %s: %w", time.Since(began).Round(time.Second), last.Process.Name, err)
	}
	h.last = last
	resumed, restored := m(), restoring()
	promised := (sessionTimeout + g.transaction + 10*time.Second).Seconds()
	g.report.healed(map[string]any{
		"resumed_s": round(resumed), "promised_s": promised, "replay_s": round(restored), "lag_zero_s": round(time.Since(began).Seconds()),
		"rows_replayed": int64(last.Now().Replayed - replayed),
	})
	if resumed > promised+restored {
		g.report.violation("progress resumed %.1f s after all was healed; promised are %.0f s, and %.1f s of replay", resumed, promised, restored)
	}
	took, err := last.Process.Stop(ctx, stopLimit)
	if err != nil {
		g.report.violation("%v", err)
	}
	g.report.say("stopped within %v", took.Round(time.Millisecond))
	if err := g.revive(); err != nil || !g.app.Bounded {
		return h, err
	}
	return h, g.finish(ctx, last)
}

// resumed measures until every source partition has moved, or had nothing left.
func (g *rig) resumed(ctx context.Context, began time.Time) func() float64 {
	done := make(chan float64, 1)
	go func() {
		first := map[place]int64{}
		process.Await(ctx, healLimit, func() bool {
			at, ends, err := g.sources(ctx)
			if err != nil {
				return false
			}
			moved := 0
			for p, end := range ends {
				if _, ok := first[p]; !ok {
					first[p] = at[p]
				}
				if at[p] > first[p] || at[p] == end {
					moved++
				}
			}
			return moved == len(ends)
		})
		done <- time.Since(began).Seconds()
	}()
	return func() float64 { return <-done }
}

// sources returns the committed offsets and the ends of the input.
func (g *rig) sources(ctx context.Context) (at, ends map[place]int64, err error) {
	ctx, cancel := context.WithTimeout(ctx, 5*time.Second)
	defer cancel()
	fetched, err1 := g.view.admin.FetchOffsets(kadm.RequireStable(ctx), g.app.Name)
	listed, err2 := g.view.admin.ListEndOffsets(ctx, g.app.inputs()...)
	if err := errors.Join(err1, err2); err != nil {
		return nil, nil, err
	}
	at, ends = map[place]int64{}, map[place]int64{}
	fetched.Each(func(o kadm.OffsetResponse) {
		if o.Err == nil {
			at[place{o.Topic, o.Partition}] = o.At
		}
	})
	listed.Each(func(o kadm.ListedOffset) { ends[place{o.Topic, o.Partition}] = o.Offset })
	return at, ends, errors.Join(fetched.Error(), listed.Error())
}

// restoring measures for how long an instance restores.
func (g *rig) restoring(ctx context.Context, s *process.Instance) func() float64 {
	ctx, cancel := context.WithCancel(ctx)
	done := make(chan time.Duration, 1)
	go func() {
		var total time.Duration
		before := time.Now()
		for sleep.For(ctx, process.StatusEvery) == nil {
			now := time.Now()
			if st := s.Now(); st.Remaining > 0 || !st.Ready {
				total += now.Sub(before)
			}
			before = now
		}
		done <- total
	}()
	return func() float64 { cancel(); return (<-done).Seconds() }
}

// finish runs an instance once more, until nothing is left and event time has come to its end, which closes all windows.
func (g *rig) finish(ctx context.Context, s *process.Instance) error {
	began := time.Now()
	if err := g.launch(s, true); err != nil {
		return err
	}
	if err := s.Process.End(ctx, healLimit); err != nil {
		g.report.violation("%v", err)
	}
	g.report.say("ran to the end within %v", time.Since(began).Round(time.Millisecond))
	return nil
}

// drain waits until all input is processed and, where the oracle knows about event time, until that stands where the
// input says behind all repartition topics.
func (g *rig) drain(ctx context.Context, r *verify.Reader) (*healing, error) {
	ctx, cancel := context.WithTimeout(ctx, healLimit)
	defer cancel()
	h := &healing{oracle: g.app.Oracle()}
	ends, err := r.Admin().ListEndOffsets(ctx, g.app.inputs()...)
	if err != nil {
		return nil, err
	}
	if err := g.until(ctx, r, h, func() (int64, string) { return h.behind(ends) }); err != nil {
		return nil, err
	}
	clock, ok := h.oracle.(job.Clock)
	if ok { // what the first sub-topology wrote is all there now
		if ends, err = r.Admin().ListCommittedOffsets(ctx, g.app.internal...); err != nil {
			return nil, err
		}
	}
	if err := h.read(ctx, r, g.app.inputs()); err != nil || !ok {
		return h, err
	}
	return h, g.until(ctx, r, h, func() (int64, string) {
		if left, behind := h.behind(ends); left > 0 {
			return left, behind
		}
		for _, topic := range g.app.internal {
			for p, o := range h.offsets[topic] {
				if want := clock.Final(); o.Meta.Task != want || o.Meta.Fired != want {
					return 1, fmt.Sprintf("%s, partition %d: the watermark is %d, fired up to %d, want %d", topic, p, o.Meta.Task, o.Meta.Fired, want)
				}
			}
		}
		return 0, ""
	})
}

// read gives the input to the oracle.
func (h *healing) read(ctx context.Context, r *verify.Reader, topics []string) error {
	for _, topic := range topics {
		logs, err := r.Topic(ctx, topic)
		if err != nil {
			return err
		}
		for _, l := range logs {
			h.records += int64(len(l.Records))
			for _, rec := range l.Records {
				if err := h.oracle.Add(rec); err != nil {
					return err
				}
			}
		}
	}
	return nil
}

// until asks for the committed offsets until nothing is left to wait for, or nothing moves. waits says how much is left, and
// what of it.
func (g *rig) until(ctx context.Context, r *verify.Reader, h *healing, waits func() (int64, string)) (err error) {
	why, left, least, moved, told := "no offsets", int64(0), int64(math.MaxInt64), time.Now(), time.Now()
	for {
		h.offsets, err = r.Offsets(ctx, g.app.Name)
		if err == nil {
			if left, why = waits(); left == 0 {
				return nil
			}
			if left < least {
				least, moved = left, time.Now()
			}
		}
		if time.Since(moved) > stallLimit || ctx.Err() != nil || sleep.For(ctx, 200*time.Millisecond) != nil {
			return errors.Join(fmt.Errorf("no progress for %v: %s", time.Since(moved).Round(time.Second), why), err)
		}
		if time.Since(told) > 10*time.Second {
			g.report.say("%d left: %s", left, why)
			told = time.Now()
		}
		if err := g.revive(); err != nil {
			return err
		}
	}
}

// behind says how far the committed offsets are from their ends, and which partition's is.
func (h *healing) behind(ends kadm.ListedOffsets) (left int64, why string) {
	ends.Each(func(end kadm.ListedOffset) {
		if o := h.offsets[end.Topic][end.Partition]; o.Offset < end.Offset {
			left += end.Offset - o.Offset
			why = fmt.Sprintf("%s, partition %d: committed is %d of %d", end.Topic, end.Partition, o.Offset, end.Offset)
		}
	})
	return left, why
}
