package take

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"golang.org/x/sync/errgroup"

	"github.com/weirstream/weir/internal/job/command"
	"github.com/weirstream/weir/internal/kafka/client"
	"github.com/weirstream/weir/internal/storage/changelog"
	"github.com/weirstream/weir/internal/storage/inventory"
	"github.com/weirstream/weir/internal/store"
	"github.com/weirstream/weir/internal/sys/sleep"
)

// storeCopy keeps the latest value of each changelog key in Pebble, as a standby replica does.
type storeCopy struct {
	taker    *taker
	db       *store.DB
	restorer *changelog.Restorer
	follower *changelog.Follower
	stores   map[client.TopicPartition]changelog.Store
}

func openStoreCopy(t *taker, s *subject, dir string) (*storeCopy, error) {
	memory := budgetOf(t.job)
	db, err := store.Open(store.Options{Dir: dir, FS: t.job.FS, MemoryLimit: memory.pebble, Logger: t.job.Log, Owned: true})
	if err != nil {
		return nil, err
	}
	db.OptimizeForScans()
	c := &storeCopy{taker: t, db: db, stores: map[client.TopicPartition]changelog.Store{}}
	c.restorer = &changelog.Restorer{
		Options: t.consumerOptions(), Client: t.client, Log: command.WarningsOnly(t.job.Log), Now: time.Now,
		Progress: &changelog.Progress{}, BulkBytes: memory.copy, ReaderBytes: memory.copy, Scratch: true, Slots: changelog.NewSlots(concurrency),
	}
	if err = c.lease(s); err == nil {
		c.follower, err = c.restorer.NewFollower()
	}
	if err != nil {
		return nil, errors.Join(err, db.Close())
	}
	return c, nil
}

// lease opens a store for each changelog partition that is copied. It deletes those of a kept directory that the job no longer has.
func (c *storeCopy) lease(s *subject) error {
	for _, p := range s.partitions(s.copied(s.withRole(inventory.Changelog))...) {
		// A plain key-value store takes any rows without decoding or indexing them.
		part, err := c.db.Lease(store.Descriptor{Name: p.Topic, Kind: "key-value"}, p.Partition)
		if err != nil {
			return err
		}
		c.stores[p] = changelog.Store{Topic: p.Topic, Log: s.catalog.ID(p.Topic), DeleteRetention: s.catalog.DeleteRetention(p.Topic), Part: part}
	}
	ranges, err := c.db.Ranges()
	for _, r := range ranges {
		if !r.Leased && !slices.Contains(s.inPlace, r.Store) {
			err = errors.Join(err, c.db.Discard(r))
		}
	}
	return err
}

func (c *storeCopy) close() error {
	c.follower.Close()
	return c.db.Close()
}

// Restoration is repeated while a round takes this long, because it loads a backlog faster than the follower does.
const (
	longRound        = 5 * time.Second
	maxRestoreRounds = 4
)

// restoreAll copies all changelogs and starts to follow them.
func (c *storeCopy) restoreAll(ctx context.Context) error {
	var byNumber [][]changelog.Store
	for p, s := range c.stores {
		for len(byNumber) <= int(p.Partition) {
			byNumber = append(byNumber, nil)
		}
		byNumber[p.Partition] = append(byNumber[p.Partition], s)
	}
	counts := c.restorer.Progress
	copied := func() string {
		return fmt.Sprintf("%d changelog records (%s)", counts.Records.Load(), FormatBytes(counts.Bytes.Load()))
	}
	defer c.taker.progress.repeat(func() string { return "copying: " + copied() })()
	for range maxRestoreRounds {
		began := time.Now()
		g, ctx := errgroup.WithContext(ctx)
		for _, stores := range byNumber {
			g.Go(func() error { return c.restore(ctx, stores) })
		}
		if err := g.Wait(); err != nil {
			return err
		}
		if time.Since(began) < longRound {
			break
		}
	}
	c.taker.progress.printf("copied %s", copied())
	for _, s := range c.stores {
		if err := c.follower.Add(s); err != nil {
			return err
		}
	}
	return nil
}

// Retries of a restoration whose changelog was truncated, or whose log start offset advanced, meanwhile.
const (
	maxRestores       = 10
	restoreRetryDelay = 100 * time.Millisecond
)

// restore copies stores with one partition number up to the end of their changelogs.
func (c *storeCopy) restore(ctx context.Context, stores []changelog.Store) error {
	for attempt := 1; ; attempt++ {
		err := c.taker.retry(ctx, func() error { return c.restorer.Restore(ctx, stores) })
		if attempt == maxRestores || !errors.Is(err, changelog.ErrStartAdvanced) && !errors.Is(err, changelog.ErrTruncated) {
			return err
		}
		c.taker.progress.printf("copying again: %v", err)
		if err := sleep.For(ctx, restoreRetryDelay); err != nil {
			return err
		}
	}
}

// check returns errChanged if more was copied than a changelog holds, which means that a broker lost records.
func (c *storeCopy) check(at *positions) error {
	for p, s := range c.stores {
		pos, _, err := s.Part.Position()
		if err != nil {
			return err
		}
		if pos.Offset > at.ends[p] {
			return fmt.Errorf("%w: %v was truncated to offset %d", errChanged, p, at.ends[p])
		}
	}
	return nil
}

func (c *storeCopy) catchUp(ctx context.Context, ends map[client.TopicPartition]int64) (*client.TopicPartition, error) {
	var behind []client.TopicPartition
	for p := range c.stores {
		behind = append(behind, p)
	}
	for asOf := time.Now(); ; {
		var failure error
		behind = slices.DeleteFunc(behind, func(p client.TopicPartition) bool {
			lag, err := c.follower.Lag(c.stores[p].TopicPartition(), ends[p], asOf)
			failure = errors.Join(failure, err)
			return lag == 0
		})
		if len(behind) == 0 || failure != nil {
			return nil, failure
		}
		c.follower.Next()()
		fetches, err := poll(ctx, c.follower.Fetch)
		if err != nil {
			return nil, err
		}
		idle := fetches.NumRecords() == 0
		_, failed := c.follower.Apply(fetches)
		for tp, cause := range failed {
			if err := c.repair(ctx, client.Partition(tp.Topic, tp.Partition), cause); err != nil {
				return nil, err
			}
		}
		if idle || len(failed) > 0 {
			return &behind[0], nil
		}
	}
}

// repair restores a partition that could not be followed.
func (c *storeCopy) repair(ctx context.Context, p client.TopicPartition, cause error) error {
	s := c.stores[p]
	c.taker.progress.printf("copying again: %v", cause)
	c.follower.Remove(s.TopicPartition())
	if err := c.restore(ctx, []changelog.Store{s}); err != nil {
		return err
	}
	return c.follower.Add(s)
}

// poll waits up to stallTimeout for records.
func poll(ctx context.Context, fetch func(context.Context) kgo.Fetches) (kgo.Fetches, error) {
	wait, cancel := context.WithTimeout(ctx, stallTimeout)
	defer cancel()
	return fetch(wait), ctx.Err()
}
