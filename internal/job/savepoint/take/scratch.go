package take

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/weirstream/weir/internal/job/command"
	"github.com/weirstream/weir/internal/kafka/client"
	"github.com/weirstream/weir/internal/sys/cgroup"
)

// concurrency is the number of tasks that are copied at a time.
const concurrency = 3

// A budget is the division of the job's memory limit, in bytes. None of its parts depends on the size of the state.
type budget struct {
	pebble int64
	copy   int64 // for the sort buffer of each concurrent copy, and as much for its fetched records
	fetch  int32 // per fetch request, compressed
	heap   int64 // leaves room for the binary, and for Pebble's allocations outside the Go heap
}

// budgetOf uses at most the default limit, because more would not be faster.
func budgetOf(job *command.Job) budget {
	limit := min(cmp.Or(job.MemoryLimit, cgroup.DefaultBudget), cgroup.DefaultBudget)
	return budget{pebble: limit / 8, copy: limit / 16, fetch: int32(limit / 128), heap: limit * 11 / 16}
}

// fetchWait is short because a partition that is not part of a fetch request must wait for its response, which prolongs the pause.
const fetchWait = 25 * time.Millisecond

// stallTimeout is how long catching up waits for a record before the end offsets are read again.
const stallTimeout = time.Second

// scratch is the local copy of the internal topics.
type scratch struct {
	stores    *storeCopy
	logs      *logCopy
	temporary string // directory to remove at the end, if any
}

func openScratch(t *taker, s *subject) (c *scratch, err error) {
	c = &scratch{}
	dir := filepath.Join(t.opts.Dir, t.app+".savepoint-scratch")
	if t.opts.Dir == "" {
		dir, err = os.MkdirTemp("", "weir-savepoint-")
		c.temporary = dir
	} else {
		err = os.MkdirAll(dir, 0o700)
	}
	if err == nil {
		c.stores, err = openStoreCopy(t, s, dir) // locks the directory
	}
	if err == nil {
		c.logs, err = openLogCopy(t, s, filepath.Join(dir, "logs"))
	}
	if err != nil {
		return nil, errors.Join(fmt.Errorf("cannot open the scratch directory; choose another with --dir: %w", err), c.close())
	}
	return c, nil
}

// catchUp copies each partition at least up to its offset in ends. If records stop arriving, it returns a partition that is behind.
func (c *scratch) catchUp(
	ctx context.Context, at *positions, ends map[client.TopicPartition]int64,
) (behind *client.TopicPartition, err error) {
	var stores, logs *client.TopicPartition
	g, ctx := errgroup.WithContext(ctx)
	g.Go(func() (err error) { stores, err = c.stores.catchUp(ctx, ends); return err })
	g.Go(func() (err error) { logs, err = c.logs.catchUp(ctx, at, ends); return err })
	err = g.Wait()
	return cmp.Or(stores, logs), err
}

// stopFollowing closes the consumers, which frees their buffers.
func (c *scratch) stopFollowing() {
	c.stores.follower.Close()
	c.logs.client.Close()
}

func (c *scratch) close() error {
	var errs []error
	if c.logs != nil {
		errs = append(errs, c.logs.close())
	}
	if c.stores != nil {
		errs = append(errs, c.stores.close())
	}
	if c.temporary != "" {
		errs = append(errs, os.RemoveAll(c.temporary))
	}
	return errors.Join(errs...)
}
