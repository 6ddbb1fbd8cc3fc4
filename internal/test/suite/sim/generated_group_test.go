package sim

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"regexp"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/weirstream/weir/internal/job/command"
	"github.com/weirstream/weir/internal/job/savepoint/restore"
	savepoints "github.com/weirstream/weir/internal/job/savepoint/take"
	"github.com/weirstream/weir/internal/runtime/hooks"
	"github.com/weirstream/weir/internal/test/kit/model/batch"
	"github.com/weirstream/weir/stream"
)

const orderedTransactionTimeout = 10 * time.Second

// A group runs the instances of a generated case, and interrupts them as its conditions say.
type group struct {
	r       *caseRun
	rng     *rand.Rand
	dir     string      // for savepoints
	members []*instance // each is named after its index
}

func newGroup(r *caseRun, dir string) *group {
	return &group{r: r, rng: rand.New(rand.NewPCG(r.Seed, 5)), dir: dir}
}

// runWithFaults starts the instances, and leaves them running after the last fault.
func (g *group) runWithFaults() error {
	var faults []func() error
	if g.r.Crash {
		faults = append(faults, g.crashOne, g.crashOne)
	}
	if g.r.Scales {
		faults = append(faults, g.scale)
	}
	if g.r.Savepoint {
		faults = append(faults, func() error { return g.saveAndRestore(g.r.release.Partitions) })
	}
	if g.r.Rescaled && !g.r.SourcesGrow {
		faults = append(faults, func() error { return g.saveAndRestore(2 * g.r.Partitions) })
	}
	g.rng.Shuffle(len(faults), func(i, j int) { faults[i], faults[j] = faults[j], faults[i] })
	if err := g.add(1 + g.r.Peers); err != nil {
		return err
	}
	if g.r.Live && len(g.r.want.Order) > 0 {
		wait(time.Until(time.UnixMilli(pick(g.rng, g.r.want.Order...).Time)))
	}
	for _, fault := range faults {
		g.awaitCrashPoints(1 + g.rng.IntN(60))
		if err := fault(); err != nil {
			return err
		}
	}
	return nil
}

// awaitCrashPoints waits until the instances have passed n crash points. A backlog takes too little time to interrupt it by the clock.
func (g *group) awaitCrashPoints(n int) {
	timeout := time.After(10 * time.Second)
	for range n {
		select {
		case <-g.r.crashPoints:
		case <-timeout:
			return
		}
	}
}

func (g *group) launch(index int, disk *vfs.MemFS) (*instance, error) {
	run := (*stream.App).Run
	if g.r.Ending == batch.Bounded {
		run = (*stream.App).RunUntilEnd
	}
	return g.r.launch(g.r.release, index, disk, run)
}

func (g *group) add(n int) error {
	for range n {
		i, err := g.launch(len(g.members), vfs.NewCrashableMem())
		if err != nil {
			return err
		}
		g.members = append(g.members, i)
	}
	return nil
}

// stopFrom makes the members from an index on leave the group.
func (g *group) stopFrom(index int) error {
	for _, i := range g.members[index:] {
		i.app.Leave()
		i.cancel()
	}
	var errs []error
	for _, i := range g.members[index:] {
		<-i.ended
		_, err := i.outcome()
		errs = append(errs, err)
	}
	g.members = g.members[:index]
	return errors.Join(errs...)
}

func (g *group) stop() error { return g.stopFrom(0) }

func (g *group) awaitEnd() error {
	select {
	case <-g.members[0].ended:
		return g.stop()
	case <-time.After(finalRunTimeout):
		return fmt.Errorf("the bounded run did not end within %v", finalRunTimeout)
	}
}

func (g *group) crashOne() error {
	index := g.rng.IntN(len(g.members))
	fmt.Fprintln(&g.r.log, "fault: crash of", index)
	old := g.members[index]
	old.kill()
	<-old.ended
	wait(pick(g.rng, 0, 0, 2*time.Second))
	disk, _ := old.outcome()
	i, err := g.launch(index, disk)
	if err == nil {
		g.members[index] = i
	}
	return err
}

func (g *group) scale() error {
	fmt.Fprintln(&g.r.log, "fault: scaling from", len(g.members))
	if len(g.members) > 1 {
		return g.stopFrom(len(g.members) - 1)
	}
	return g.add(1)
}

// saveAndRestore stops the job with its records in flight, and restores it with a partition count for the repartition topics.
func (g *group) saveAndRestore(partitions int) error {
	count, before := len(g.members), g.r.release
	for attempt := 1; ; attempt++ {
		fmt.Fprintln(&g.r.log, "fault: restore with partition count", partitions)
		if err := g.stop(); err != nil {
			return err
		}
		err := g.restoreFromSavepoint(partitions)
		if err == nil {
			return g.add(count)
		}
		if attempt == 6 || !stoppedTooEarly.MatchString(err.Error()) {
			return err
		}
		g.r.release = before
		if err := g.add(count); err != nil {
			return err
		}
		g.awaitCrashPoints(20 << attempt)
	}
}

// stoppedTooEarly matches the refusal of a savepoint from before the first commit of some task.
var stoppedTooEarly = regexp.MustCompile(`the savepoint has no (offsets?|watermarks) for`)

func (g *group) restoreFromSavepoint(partitions int) error {
	location, err := g.takeSavepoint()
	if err != nil {
		return err
	}
	g.r.release.Partitions = partitions
	return g.restoreFrom(location)
}

func (g *group) takeSavepoint() (location string, err error) {
	err = g.command(func(ctx context.Context, job *command.Job) error {
		// An instance that has crashed may have left a transaction open.
		saved, err := savepoints.Take(ctx, job, savepoints.Options{Dest: g.dir, NoOffsets: true, Lease: 2 * orderedTransactionTimeout})
		if err == nil {
			location = saved.Location
		}
		return err
	})
	if err != nil {
		return "", fmt.Errorf("savepoint: %w", err)
	}
	return location, nil
}

func (g *group) restoreFrom(location string) error {
	return g.command(func(ctx context.Context, job *command.Job) error {
		return restore.Run(ctx, job, restore.Options{Savepoint: location, Execute: true, NoBackup: true})
	})
}

func (g *group) command(run func(context.Context, *command.Job) error) error {
	process, err := g.r.launch(g.r.release, 0, vfs.NewCrashableMem(), func(app *stream.App, ctx context.Context) error {
		job := hooks.JobOf(app)
		job.Out, job.Progress = &g.r.log, &g.r.log
		return run(ctx, job)
	})
	if err != nil {
		return err
	}
	defer process.cancel()
	<-process.ended
	return process.err
}
