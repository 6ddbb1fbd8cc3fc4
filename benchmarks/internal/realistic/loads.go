package realistic

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/weirstream/weir/internal/test/kit/measure"
)

// maxDrain is the time for the rest of a steady load. A system that needs longer has not kept up.
const maxDrain = time.Second

// load sends a phase, and waits until its output has been verified.
func (r *run) load(ctx context.Context, p *phase) (result, error) {
	switch {
	case p.load == jitLoad:
		return result{}, r.warmUpCommits(ctx, p)
	case p.rate > 0:
		return r.steadyLoad(ctx, p)
	case p.load == idleLoad:
		if err := sleepUntil(ctx, time.Now().Add(r.settleTime(r.workload))); err != nil {
			return result{}, err
		}
		return r.metered(ctx, p, func() error { return sleepUntil(ctx, time.Now().Add(r.idle)) })
	}
	return r.backlog(ctx, p)
}

// warmUpCommits makes the JVM compile the code that runs once per commit, which takes thousands of calls. Kafka Streams starts with a
// commit interval of 1 ms, and restarts within its JVM with the real settings after this phase. The Go jobs get the same input at once.
func (r *run) warmUpCommits(ctx context.Context, p *phase) error {
	if err := r.sender.findLeaders(ctx); err != nil {
		return err
	}
	start := time.Now()
	if !onJVM(r.system) {
		start = start.Add(-r.jitWarmUp)
	}
	r.reader.begin(p, start, r.jitWarmUp)
	res, err := r.metered(ctx, p, func() error { return r.sender.pace(ctx, p, start) })
	if err != nil {
		return err
	}
	if _, err := r.reader.awaitPhase(ctx); err != nil || !onJVM(r.system) {
		return err
	}
	fmt.Fprintf(os.Stderr, "%s warmed up with %d commits and %.0f s of compilation\n", r.system, res.Commits, res.CompilerSeconds)
	_, err = fmt.Fprintln(r.control, r.id)
	return err
}

// backlog measures a phase that becomes visible at once. Its CPU time includes the writes to disk that follow the last result, which
// thus cannot fall into the next load.
func (r *run) backlog(ctx context.Context, p *phase) (result, error) {
	r.reader.begin(p, time.Time{}, 0)
	if err := r.sender.hold(ctx, p); err != nil {
		return result{}, err
	}
	measure.FlushPageCache()
	var writes time.Duration
	if (r.workload.writesState || p.load == tableLoad) && r.system != floor {
		writes = r.writeDelay
	}
	res, err := r.metered(ctx, p, func() (err error) {
		if err := r.sender.release(ctx); err != nil {
			return err
		}
		if p.load == tableLoad {
			err = r.awaitTable(ctx)
		} else {
			_, err = r.reader.awaitPhase(ctx)
		}
		if err != nil {
			return err
		}
		return sleepUntil(ctx, time.Now().Add(writes))
	})
	res.Seconds -= writes.Seconds()
	return res, err
}

// awaitTable waits until the job has committed all customers, so that every order finds its row.
func (r *run) awaitTable(ctx context.Context) error {
	for deadline := time.Now().Add(stallTimeout); time.Now().Before(deadline); {
		if err := sleepUntil(ctx, time.Now().Add(r.commitInterval)); err != nil {
			return err
		}
		topic := r.id + "." + customersTopic
		committed, fetchErr := r.admin.FetchOffsets(ctx, r.id) // fails until the group exists
		ends, listErr := r.admin.ListEndOffsets(ctx, topic)
		loaded := errors.Join(fetchErr, listErr, ends.Error()) == nil
		ends.Each(func(end kadm.ListedOffset) {
			loaded = loaded && committed[topic][end.Partition].At >= end.Offset-1 // the last offset is a transaction marker
		})
		if loaded {
			return nil
		}
	}
	return fmt.Errorf("the job did not load its table within %v", stallTimeout)
}

// steadyLoad measures a steady phase after it has settled.
func (r *run) steadyLoad(ctx context.Context, p *phase) (result, error) {
	measure.FlushPageCache()
	start, sent := time.Now(), make(chan error, 1)
	r.reader.begin(p, start, r.settleTime(r.workload))
	go func() { sent <- r.sender.pace(ctx, p, start) }()
	if err := sleepUntil(ctx, start.Add(r.settleTime(r.workload))); err != nil {
		return result{}, err
	}
	end := start.Add(r.settleTime(r.workload) + r.steadyTime(r.workload, p.rate))
	res, err := r.metered(ctx, p, func() error { return errors.Join(<-sent, sleepUntil(ctx, end)) })
	if err != nil {
		return res, err
	}
	latencies, err := r.reader.awaitPhase(ctx)
	if len(latencies) > 0 {
		slices.Sort(latencies)
		res.P50Ms, res.P99Ms = measure.Quantile(latencies, 0.5).Seconds()*1e3, measure.Quantile(latencies, 0.99).Seconds()*1e3
	}
	res.SendDelayMs = r.sender.longestDelay.Seconds() * 1e3
	res.Behind = time.Since(end) > maxDrain+r.commitInterval
	return res, err
}

// profile makes a Go job end its CPU profile and, unless load is empty, start one for that load.
func (r *run) profile(load string) error {
	if r.profileDir == "" || onJVM(r.system) {
		return nil
	}
	path := ""
	if slices.Contains(r.loads, load) {
		path = filepath.Join(r.profileDir, fmt.Sprintf("%s-%s-%s.pprof", r.system, r.workload.name, load))
	}
	_, err := fmt.Fprintln(r.control, path)
	return err
}
