package stream

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"golang.org/x/sync/errgroup"

	"github.com/weirstream/weir/internal/data/redact"
	"github.com/weirstream/weir/internal/data/remedy"
	"github.com/weirstream/weir/internal/data/tablehooks"
	"github.com/weirstream/weir/internal/dataflow/flow"
	"github.com/weirstream/weir/internal/dataflow/graph"
	"github.com/weirstream/weir/internal/runtime/ingest"
	"github.com/weirstream/weir/internal/storage/inventory"
	"github.com/weirstream/weir/internal/sys/errclass"
	"github.com/weirstream/weir/internal/sys/sleep"
)

func init() {
	tablehooks.AddCapture = func(topology any, c tablehooks.Capture) {
		top := topology.(*Topology)
		if slices.ContainsFunc(top.captures, func(other tablehooks.Capture) bool { return other.Database == c.Database }) {
			top.graph.Errorf("two SQL files capture database %s, and would share its replication slot; in one of the files, give the "+
				"option database another name, and set that name's WEIR_DATABASE_ variable to the same URL", c.Database)
		}
		top.captures = append(top.captures, c)
	}
}

const (
	captureCheckTimeout = 30 * time.Second
	captureRetryDelay   = time.Second
	readyPollInterval   = 50 * time.Millisecond
)

// A captureRunner runs the Ingesters that feed the source topics of an App.
type captureRunner struct {
	app      string
	plan     *graph.Plan
	cfg      Config
	captures []tablehooks.Capture
	status   atomic.Value // holds the func() error that ready calls
	failures atomic.Value // holds the func() error that failure calls
}

// newCaptureRunner returns nil if there is nothing to run.
func newCaptureRunner(app string, plan *graph.Plan, cfg Config, captures []tablehooks.Capture) *captureRunner {
	if len(captures) == 0 || os.Getenv(tablehooks.NoCapture) != "" {
		return nil
	}
	return &captureRunner{app: app, plan: plan, cfg: cfg, captures: captures}
}

// runBeside runs the captures and the job, until one of them ends.
func (r *captureRunner) runBeside(ctx context.Context, job func(context.Context) error, engine kafkaEngine) error {
	err := r.prepareAll(ctx, r.cfg.Rollback != "")
	if ctx.Err() != nil {
		return nil
	} else if err != nil {
		return err
	}
	ctx, stop := context.WithCancel(ctx)
	defer stop()
	g, ctx := errgroup.WithContext(ctx)
	g.Go(func() error {
		defer stop()
		return job(ctx)
	})
	g.Go(func() error {
		// A release that is refused or replaced must not capture: it would skip the changes of the tables that only the deployed one has.
		for {
			r.status.Store(func() error {
				if engine.IsProcessing() {
					return errors.New("waiting for the capture to start")
				}
				return nil
			})
			if !pollUntil(ctx, engine.IsProcessing) {
				return nil
			}
			if err := r.captureUntil(ctx, engine.IsSuspended); err != nil {
				return err
			}
		}
	})
	return g.Wait()
}

// pollUntil returns false if ctx is done first.
func pollUntil(ctx context.Context, condition func() bool) bool {
	for sleep.For(ctx, readyPollInterval) == nil {
		if condition() {
			return true
		}
	}
	return false
}

func (r *captureRunner) captureUntil(ctx context.Context, mustStop func() bool) (err error) {
	ingesters := make([]*Ingester, len(r.captures))
	for i, c := range r.captures {
		if ingesters[i], err = r.newIngester(c); err != nil {
			return err
		}
	}
	r.status.Store(func() error { return r.checkAll(ingesters, (*ingest.Monitor).Ready) })
	r.failures.Store(func() error { return r.checkAll(ingesters, (*ingest.Monitor).Failure) })
	defer r.failures.Store(func() error { return nil })
	ctx, stop := context.WithCancel(ctx)
	g, ctx := errgroup.WithContext(ctx)
	for _, in := range ingesters {
		g.Go(func() error { return in.Run(ctx) })
	}
	pollUntil(ctx, mustStop)
	stop()
	return g.Wait()
}

// checkAll joins the errors that check returns for the ingesters of all captures.
func (r *captureRunner) checkAll(ingesters []*Ingester, check func(*ingest.Monitor) error) (all error) {
	for i, in := range ingesters {
		if err := check(in.monitor); err != nil {
			// The health port shows the cause too, because a capture runs no user code and its errors have the remedy.
			all = errors.Join(all, fmt.Errorf("capture of database %s: %s", r.captures[i].Database, redact.Text(err)))
		}
	}
	return all
}

func (r *captureRunner) newIngester(c tablehooks.Capture) (*Ingester, error) {
	cfg, source := r.cfg, c.Source(r.app)
	cfg.ID, cfg.OnError = r.app+"-"+c.Database, Fail() // a skipped change would leave a wrong row
	in, err := NewIngester(cfg, retriedSource{source.(Source), source.(LagReporter)})
	if err != nil {
		return nil, errclass.Refused(err)
	}
	in.cfg.SizeRemedy = func(row *kgo.Record) string { return remedy.OneOf(c.SizeRemedies(r.app, row.Topic, row.Value)) }
	return in, nil
}

func (r *captureRunner) prepareAll(ctx context.Context, isRollback bool) error {
	for _, c := range r.captures {
		if err := r.prepare(ctx, c, isRollback); err != nil {
			return fmt.Errorf("cannot capture database %s: %w", c.Database, err)
		}
	}
	return nil
}

// prepare checks a capture and creates its topics, without which the job cannot start.
func (r *captureRunner) prepare(ctx context.Context, c tablehooks.Capture, isRollback bool) error {
	in, err := r.newIngester(c)
	if err != nil {
		return err
	}
	kafka, err := ingest.AwaitCluster(ctx, in.cfg)
	if err != nil {
		return err
	}
	defer kafka.Close()
	if err := r.awaitCheck(ctx, c, ingest.Progress{Kafka: kafka, Topics: c.Topics, Plan: r.plan, IsRollback: isRollback}); err != nil {
		return err
	}
	return kafka.CreateTopics(ctx, c.Topics, ingest.NewTopic{Partitions: 1, Replication: int16(r.cfg.Replication)})
}

func (r *captureRunner) awaitCheck(ctx context.Context, c tablehooks.Capture, progress tablehooks.Progress) error {
	for first := true; ; first = false {
		bounded, cancel := context.WithTimeout(ctx, captureCheckTimeout)
		err := c.Check(bounded, r.app, progress)
		cancel()
		switch {
		case err == nil:
			return nil
		case flow.IsPermanent(err):
			return &inventory.RefusedError{Err: err}
		case first:
			r.cfg.Logger.Warn("waiting for a source database to become available before starting", "database", c.Database, "error", err)
		}
		r.status.Store(func() error { return fmt.Errorf("waiting for database %s: %w", c.Database, err) })
		if err := sleep.For(ctx, captureRetryDelay); err != nil {
			return err
		}
	}
}

// ready is safe for concurrent use, and r may be nil.
func (r *captureRunner) ready() error {
	if r == nil {
		return nil
	}
	if status, ok := r.status.Load().(func() error); ok {
		return status()
	}
	return nil
}

// failure is ready without the causes that need no action, such as the copy of a table.
func (r *captureRunner) failure() error {
	if r == nil {
		return nil
	}
	if failures, ok := r.failures.Load().(func() error); ok {
		return failures()
	}
	return nil
}

// A retriedSource has no permanent errors. They would stop the job, which has other inputs, and must run to be replaced by a deployment.
type retriedSource struct {
	Source
	LagReporter
}

func (s retriedSource) Open(ctx context.Context, position []byte) error {
	return withoutPermanence(s.Source.Open(ctx, position))
}

func (s retriedSource) Next(ctx context.Context) ([]*kgo.Record, []byte, error) {
	records, position, err := s.Source.Next(ctx)
	return records, position, withoutPermanence(err)
}

func (s retriedSource) Ack(ctx context.Context) error { return withoutPermanence(s.Source.Ack(ctx)) }

func withoutPermanence(err error) error {
	if flow.IsPermanent(err) {
		return errors.New(err.Error())
	}
	return err
}
