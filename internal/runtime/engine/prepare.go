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

	"github.com/weirstream/weir/checkpoint"
	"github.com/weirstream/weir/internal/kafka/client"
	"github.com/weirstream/weir/internal/kafka/fetchwakeup"
	"github.com/weirstream/weir/internal/kafka/txn"
	"github.com/weirstream/weir/internal/metrics"
)

// prepare does what must be done once, before the workers start.
func (e *Engine) prepare(ctx context.Context) (err error) {
	e.phase.Store("for its state directory")
	if e.dir, err = openDirectory(e.cfg.Replaced.FS, e.cfg.StateDir, e.cfg.Plan.App, e.cfg.Instance, e.cfg.Workers); err != nil {
		return err
	}
	e.cfg.Instance = e.dir.record.Instance
	e.phase.Store("for the brokers")
	first := &awaiting{brokers: e.cfg.Brokers, log: e.cfg.Log}
	cl, err := kgo.NewClient(append(e.common(), kgo.WithHooks(&first.refusal))...)
	if err != nil {
		return fmt.Errorf("cannot make a Kafka client: %w", err)
	}
	e.client, e.admin = cl, kadm.NewClient(cl)
	first.ask = func(ctx context.Context) (*kmsg.ApiVersionsResponse, error) {
		return kmsg.NewPtrApiVersionsRequest().RequestWith(ctx, cl)
	}
	if err := e.checkBrokers(ctx, first); err != nil {
		return err
	}
	if err := e.checkRights(ctx); err != nil {
		return err
	}
	if err := e.checkDatabases(ctx); err != nil {
		return err
	}
	e.phase.Store("for its topics")
	e.dir.catalog = client.NewCatalog(e.admin)
	if err := e.openState(); err != nil {
		return err
	}
	if err := e.layOut(ctx); err != nil {
		return err
	}
	e.tellOfStamps()
	warnOfReplays(e.cfg.Plan, e.dir.catalog.Known, e.cfg.Log)
	if e.metrics, err = metrics.New(e.cfg.Metrics, e.cfg.Plan.App, e.cfg.Instance); err != nil {
		return err
	}
	e.gauges()
	e.phase.Store("for former transactions to end")
	if e.cfg.ExactlyOnce {
		e.heir = &txn.Heir{Client: cl, Group: e.cfg.Plan.App, Topics: e.internalTopics()}
		e.heir.Meet(ctx)
	}
	return e.endFormer(ctx)
}

// layOut finds out which topics there are, and how many tasks. Those that patterns match may change meanwhile.
func (e *Engine) layOut(ctx context.Context) error {
	for {
		if err := e.match(ctx); err != nil {
			return err
		}
		e.keeper = e.newKeeper()
		err := client.Persist(ctx, e.cfg.Log, func() (err error) {
			e.layout, err = e.keeper.Prepare(ctx)
			return err
		})
		if err == nil {
			break
		}
		if !e.othersMatch(ctx) {
			return err
		}
		e.cfg.Log.Info("other topics match than did a moment ago; trying again with those", "error", err)
	}
	e.watch = e.keeper.Watch(e.layout)
	e.watch.Every = e.cfg.Replaced.WatchEvery
	return nil
}

// gauges registers what is computed at each scrape.
func (e *Engine) gauges() {
	e.restoring.Replayed = func(store string, n int64) { e.metrics.Restored.WithLabelValues(store).Add(float64(n)) }
	e.restoring.Lost = e.lost
	e.metrics.Func("restores", func() float64 { return float64(e.restoring.Restores.Load()) })
	e.metrics.Func("restore_remaining_records", func() float64 { return float64(e.restoring.Remaining.Load()) })
	e.metrics.Func("state_copies_ready", func() float64 {
		if k := e.copies.Load(); k != nil {
			return float64(len(k.Report().Ready))
		}
		return 0
	})
	if e.hasPatterns() {
		e.metrics.Func("refused_topics", func() float64 { return float64(e.refused.Load()) })
	}
	if e.db != nil {
		e.metrics.Func("state_disk_bytes", func() float64 { return float64(e.db.DiskBytes()) })
	}
}

// lost counts partitions of a topic that lost what was processed of them.
func (e *Engine) lost(topic string) { e.metrics.LostTails.WithLabelValues(topic).Inc() }

// metadataAge is the least time between two looks at who leads which partition. The client takes one before it sends a refused
// batch again, so that commits wait for it.
const metadataAge = 100 * time.Millisecond

// common are the options of all clients.
func (e *Engine) common() []kgo.Opt {
	return append([]kgo.Opt{
		kgo.SeedBrokers(e.cfg.Brokers...), kgo.ClientID("weir-" + e.cfg.Plan.App), kgo.MetadataMinAge(metadataAge),
		kgo.WithLogger(quiet{e.cfg.Log, &e.waiting}), kgo.DisableClientMetrics(), // telemetry that nobody asked for, and a close waits for
		fetchwakeup.Opt(),
	}, append(e.cfg.Client, e.cfg.Replaced.Client...)...)
}

func (e *Engine) catalog() *client.Catalog { return e.dir.catalog }

// The oldest brokers that are supported: those of Kafka 4.0.
const (
	oldestTxnOffsetCommit = 5
	oldestTransaction     = 2
)

// checkBrokers refuses brokers that are too old. With transaction.version 2
// (KIP-890) a request of one transaction that arrives late cannot end the next;
// without it exactly-once cannot be promised.
func (e *Engine) checkBrokers(ctx context.Context, first *awaiting) error {
	e.waiting.Store(true) // what the client says meanwhile is what awaiting says
	resp, err := first.broker(ctx)
	e.waiting.Store(false)
	if err != nil {
		return err
	}
	commit := int16(-1)
	for _, k := range resp.ApiKeys {
		switch kmsg.Key(k.ApiKey) {
		case kmsg.TxnOffsetCommit:
			commit = k.MaxVersion
		case kmsg.OffsetFetch:
			e.offsetFetch = k.MinVersion
		}
	}
	version := int16(0)
	for _, f := range resp.FinalizedFeatures {
		if f.Name == "transaction.version" {
			version = f.MaxVersionLevel
		}
	}
	if commit < oldestTxnOffsetCommit || e.cfg.ExactlyOnce && version < oldestTransaction {
		return fmt.Errorf("the brokers are too old: Kafka 4.0 or newer is needed, with transaction.version %d (it is %d; "+
			"kafka-features.sh upgrade --feature transaction.version=2) for exactly-once", oldestTransaction, version)
	}
	return nil
}

// endFormer initialises every transactional id that the state directory has
// used and that no worker will use now: a transaction that a killed process left
// open under it would block readers until it times out.
func (e *Engine) endFormer(ctx context.Context) error {
	unused := e.dir.record.unused(e.cfg.Workers)
	if !e.cfg.ExactlyOnce || len(unused) == 0 {
		return nil
	}
	g, ctx := errgroup.WithContext(ctx)
	g.SetLimit(4)
	for _, name := range unused {
		g.Go(func() error {
			cl, err := kgo.NewClient(append(e.common(), kgo.TransactionalID(txn.ID(e.cfg.Plan.App, name)),
				kgo.TransactionTimeout(e.cfg.TransactionTimeout))...)
			if err != nil {
				return err
			}
			defer cl.Close()
			ctx, cancel := context.WithTimeout(ctx, time.Minute)
			defer cancel()
			err = client.Persist(ctx, e.cfg.Log, func() error {
				_, _, err := cl.ProducerID(ctx)
				return err
			})
			if err != nil {
				err = client.Explain(ctx, e.admin, &client.Config{TransactionTimeout: e.cfg.TransactionTimeout}, err)
				return fmt.Errorf("cannot end what worker %s left: %w", name, err)
			}
			return nil
		})
	}
	if err := g.Wait(); err != nil {
		return err
	}
	return e.dir.ended(e.cfg.Workers)
}

// close gives everything back. After a crash that a test asked for, state is
// left as it is.
func (e *Engine) close(crashed bool) error {
	var errs []error
	if e.globals != nil {
		e.globals.Close()
	}
	if e.metrics != nil {
		e.metrics.Close()
	}
	if e.db != nil && !crashed {
		errs = append(errs, e.db.Close())
	}
	if e.admin != nil {
		e.admin.Close()
	}
	if e.dir != nil {
		errs = append(errs, e.dir.close())
	}
	return errors.Join(errs...)
}

func isCrash(err error) bool {
	var crash *checkpoint.CrashError
	return errors.As(err, &crash)
}
