package engine

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"golang.org/x/sync/errgroup"

	"github.com/weirstream/weir/internal/job/savepoint/tombstones"
	"github.com/weirstream/weir/internal/kafka/client"
	"github.com/weirstream/weir/internal/kafka/txn"
	"github.com/weirstream/weir/internal/metrics"
	"github.com/weirstream/weir/internal/storage/inventory"
)

// prepare runs the one-time startup steps that precede the query service.
func (e *Engine) prepare(ctx context.Context) (err error) {
	e.health.setPhase("for its state directory")
	if err := e.local.lockDirectory(); err != nil {
		return err
	}
	e.cfg.Instance = e.local.dir.record.Instance
	if e.metrics, err = metrics.New(e.cfg.Metrics, e.cfg.Plan.App, e.cfg.Instance); err != nil {
		return err
	}
	if err := e.prepareSerdes(ctx, true); err != nil {
		return err
	}
	e.health.setPhase("for the brokers")
	conn := &connector{brokers: e.cfg.Brokers, log: e.cfg.Log}
	cl, err := client.NewKgo(append(e.clientOptions(), kgo.WithHooks(&conn.dials))...)
	if err != nil {
		return fmt.Errorf("cannot create a Kafka client: %w", err)
	}
	e.client, e.admin = cl, kadm.NewClient(cl)
	conn.apiVersions = func(ctx context.Context) (*kmsg.ApiVersionsResponse, error) {
		return kmsg.NewPtrApiVersionsRequest().RequestWith(ctx, cl)
	}
	if err := e.checkBrokers(ctx, conn); err != nil {
		return err
	}
	e.lag = e.newUnattendedLag()
	e.lag.resume()
	if err := checkACLs(ctx, e.cfg, e.client); err != nil {
		return err
	}
	if err := e.checkDatabases(ctx); err != nil {
		return err
	}
	if err := e.deploy(ctx); err != nil {
		return err
	}
	if err := e.prepareSerdes(ctx, false); err != nil {
		return err
	}
	e.health.setPhase("for its topics")
	e.catalog = client.NewCatalog(e.admin)
	return e.local.openDB(e.memory.pebble)
}

// prepareFirstRound runs the remaining steps before the workers. A replaced instance waits in it, and forwards queries meanwhile.
func (e *Engine) prepareFirstRound(ctx context.Context) error {
	if err := e.checkSnapshots(ctx); err != nil {
		return err
	}
	if err := e.prepareTopics(ctx); err != nil {
		return err
	}
	warnOfAtLeastOnce(e.cfg)
	for _, w := range topicWarnings(e.cfg.Plan, e.catalog) {
		w.log(e.cfg.Log)
	}
	restart := tombstones.Restart{Topics: e.topicManager, Options: e.clientOptions(), StateDir: e.cfg.StateDir}
	if err := restart.Check(ctx); err != nil {
		return err
	}
	e.metrics.OrderWait.WithLabelValues().Set(e.cfg.OrderWait.Seconds())
	e.registerGauges()
	e.health.setPhase("for transactions of a previous run to be aborted")
	if e.cfg.ExactlyOnce {
		e.orphans = &txn.OrphanFencer{Client: e.client, Group: e.cfg.Plan.App, Topics: internalTopics(e.cfg.Plan)}
		e.orphans.RecordMembers(ctx)
	}
	return e.fenceUnusedWorkers(ctx)
}

// prepareTopics validates and creates the topics, and determines the task counts. It retries if pattern matches change
// meanwhile.
func (e *Engine) prepareTopics(ctx context.Context) error {
	for {
		if err := e.expandPatterns(ctx); err != nil {
			return err
		}
		e.topicManager = e.newTopicManager()
		e.topicManager.Revisions = e.local.dir.record.Revisions
		err := client.Retry(ctx, e.cfg.Log, func() (err error) {
			e.layout, err = e.topicManager.Prepare(ctx)
			return err
		})
		if err == nil {
			break
		}
		if errors.Is(err, inventory.ErrMustWait) {
			if err := e.awaitDeployment(ctx); err != nil {
				return err
			}
			continue
		}
		if !e.patterns.changed(ctx) {
			return err
		}
		e.cfg.Log.Info("the topics that match the source patterns changed during startup; retrying", "error", err)
	}
	e.watch = e.topicManager.Watch(e.layout)
	e.watch.Every = e.cfg.Replaced.WatchEvery
	return e.local.dir.setRevisions(e.topicManager.NextRevisions())
}

// expandPatterns replaces cfg.Plan with the plan for the topics that currently match the source patterns, if any.
func (e *Engine) expandPatterns(ctx context.Context) error {
	if !e.patterns.hasPatterns() {
		return nil
	}
	plan, gone, err := e.patterns.resolve(ctx, e.newTopicManager())
	if err != nil {
		return err
	}
	e.cfg.Plan = plan
	for _, topic := range gone {
		e.metrics.Forget(topic)
	}
	return nil
}

// registerGauges registers the restore callbacks and the gauges that are computed at scrape time.
func (e *Engine) registerGauges() {
	e.health.restoring.Replayed = func(store string, n int64) { e.metrics.Restored.WithLabelValues(store).Add(float64(n)) }
	e.metrics.Func("worker_stalled_seconds", func() float64 { return e.health.longestStall().Seconds() })
	e.metrics.Func("restores", func() float64 { return float64(e.health.restoring.Restores.Load()) })
	e.metrics.Func("restore_remaining_records", func() float64 { return float64(e.health.restoring.Remaining.Load()) })
	e.metrics.Func("state_copies_ready", func() float64 {
		if k := e.standbys.Load(); k != nil {
			return float64(len(k.Report().Ready))
		}
		return 0
	})
	e.metrics.Func("state_copies_not_ready", func() float64 {
		if k := e.standbys.Load(); k != nil {
			return float64(k.NotReady())
		}
		return 0
	})
	if e.patterns.hasPatterns() {
		e.metrics.Func("refused_topics", func() float64 { return float64(e.patterns.rejected.Load()) })
	}
	if e.local.db != nil {
		e.metrics.Func("state_disk_bytes", func() float64 { return float64(e.local.db.DiskBytes()) })
		if _, err := e.local.freeBytes(); err == nil {
			e.metrics.Func("state_disk_free_bytes", func() float64 {
				free, _ := e.local.freeBytes() // 0 if the directory has become unusable
				return float64(free)
			})
		}
	}
}

// countTruncation counts a partition that lost already processed records to log truncation.
func (e *Engine) countTruncation(topic string) { e.metrics.Truncations.WithLabelValues(topic).Inc() }

// metadataMinAge is the minimum time between metadata refreshes. It is short because the client refreshes metadata
// before it retries a rejected batch, which delays the commit.
const metadataMinAge = 100 * time.Millisecond

// clientOptions returns the options shared by all Kafka clients of the instance.
func (e *Engine) clientOptions() []kgo.Opt {
	return append([]kgo.Opt{
		kgo.SeedBrokers(e.cfg.Brokers...), kgo.ClientID("weir-" + e.declared.App), kgo.MetadataMinAge(metadataMinAge),
		kgo.WithLogger(clientLogger{e.cfg.Log, &e.health.connecting}), kgo.DisableClientMetrics(), // client telemetry would delay Close
		client.LimitBatches(e.cfg.MemoryLimit),
	}, append(e.cfg.Client, e.cfg.Replaced.Client...)...)
}

// checkBrokers connects to the cluster, checks that it supports the required requests, and selects the transaction protocol.
func (e *Engine) checkBrokers(ctx context.Context, conn *connector) error {
	e.health.connecting.Store(true) // the connector logs connection errors itself
	resp, err := conn.connect(ctx)
	e.health.connecting.Store(false)
	if err != nil {
		return err
	}
	e.brokers = client.NewCapabilities(e.client, resp)
	if err := e.brokers.Check(e.cfg.ExactlyOnce); err != nil || !e.cfg.ExactlyOnce {
		return err
	}
	e.cfg.Log.Info("selected the transaction protocol", "protocol", e.brokers.TxnProtocol())
	if warning := e.brokers.TxnWarning(); warning != "" {
		e.cfg.Log.Warn(warning)
	}
	return nil
}

// fenceUnusedWorkers initializes each transactional ID that this state directory used before and no current worker
// uses. That aborts transactions left open by a killed process, which would otherwise block consumers until they time
// out.
func (e *Engine) fenceUnusedWorkers(ctx context.Context) error {
	unused := e.local.dir.record.unused(e.cfg.Workers)
	if !e.cfg.ExactlyOnce || len(unused) == 0 {
		return nil
	}
	g, ctx := errgroup.WithContext(ctx)
	g.SetLimit(4)
	for _, name := range unused {
		g.Go(func() error {
			cl, err := client.NewKgo(append(e.clientOptions(), kgo.TransactionalID(txn.ID(e.cfg.Plan.App, name)),
				kgo.TransactionTimeout(e.cfg.TransactionTimeout))...)
			if err != nil {
				return err
			}
			defer cl.Close()
			ctx, cancel := context.WithTimeout(ctx, time.Minute)
			defer cancel()
			err = client.Retry(ctx, e.cfg.Log, func() error {
				_, _, err := cl.ProducerID(ctx)
				return err
			})
			if err != nil {
				err = client.Explain(ctx, e.admin, &client.Config{TransactionTimeout: e.cfg.TransactionTimeout}, err)
				return fmt.Errorf("cannot abort the open transaction of previous worker %s: %w", name, err)
			}
			return nil
		})
	}
	if err := g.Wait(); err != nil {
		return err
	}
	return e.local.dir.forgetUnused(e.cfg.Workers)
}
