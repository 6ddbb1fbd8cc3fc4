package deployments

import (
	"context"
	"crypto/sha256"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"sync"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/stretchr/testify/require"

	"github.com/weirstream/weir/internal/job/deploy"
	"github.com/weirstream/weir/internal/sys/sleep"
	"github.com/weirstream/weir/internal/test/kit/apptest"
	"github.com/weirstream/weir/stream"
)

// A smallDisk reports the free space that a disk with only one directory would have, and remembers the least.
type smallDisk struct {
	vfs.FS
	dir  string
	size int64

	mu   sync.Mutex
	peak int64
}

func (d *smallDisk) GetDiskUsage(string) (vfs.DiskUsage, error) {
	var used int64
	err := filepath.Walk(d.dir, func(_ string, info fs.FileInfo, err error) error {
		if err == nil && info.Mode().IsRegular() {
			used += info.Size()
		}
		return nil
	})
	d.mu.Lock()
	defer d.mu.Unlock()
	d.peak = max(d.peak, used)
	return vfs.DiskUsage{AvailBytes: uint64(max(d.size-used, 0)), TotalBytes: uint64(d.size)}, err
}

func TestBackfillLeavesDiskSpaceToTheRunningJob(t *testing.T) {
	const rows = 8000
	for kiB, liveKiB := range map[int64]int64{100: 0, 1000: 0, 20_000: 9900} { // it runs out in different steps
		t.Run(fmt.Sprint(kiB), func(t *testing.T) {
			simulate(t, func(t *testing.T, w *world) {
				w.start(accounts)
				var records []string
				for i := range rows {
					records = append(records, fmt.Sprintf("%x=1", sha256.Sum256(fmt.Append(nil, i))))
				}
				w.send("in", 0, records...)
				w.settle()
				next, disk := withTotal.backfill("total", 1), &smallDisk{FS: vfs.Default, dir: t.TempDir(), size: kiB << 10}
				require.NoError(t, os.WriteFile(filepath.Join(disk.dir, "state"), make([]byte, liveKiB<<10), 0o600))
				job := w.job(next)
				job.FS = disk
				_, err := deploy.Run(t.Context(), job, deploy.Options{Dest: w.dest, Dir: disk.dir})
				require.ErrorContains(t, err, "--state-dir on a larger disk")
				require.Less(t, disk.peak, disk.size*3/4)
				require.NoDirExists(t, filepath.Join(disk.dir, "deploy-"+app))
				w.send("in", 1, "ann=1")
				w.settle()
				require.Len(t, w.read("out"), rows+1)

				w.deploy(next)
				w.hasRows("new", fmt.Sprint("all=", rows+1))
			})
		})
	}
}

func TestRecordsInFlightAreRefusedBeforeTheSideRun(t *testing.T) {
	failingAt := func(n int64) release {
		return func(top *stream.Topology) {
			top.Stream(topic("in")).Repartition("again").TryMap(rejecting(n)).GroupByKey().Reduce("balances", add).Updates().To(topic("out"))
		}
	}
	next := failingAt(-1).and(paymentCounts)
	for name, restarts := range map[string]bool{"stopped": false, "crashing": true} {
		t.Run(name, func(t *testing.T) {
			simulateBothForms(t, func(t *testing.T, w *world) {
				w.start(failingAt(13))
				w.send("in", 0, "ann=100")
				w.settle()
				w.send("in", 1, "ann=13")
				require.ErrorContains(t, w.run.Wait(), "rejected")
				w.run = apptest.Start(t, func(ctx context.Context) error {
					for restarts && sleep.For(ctx, time.Second) == nil {
						_ = w.build(failingAt(13)).Run(ctx) // it fails as before
					}
					return nil
				})
				<-time.After(15 * time.Second)
				topics := w.topics()
				if !restarts {
					_, err := w.build(next).Plan(t.Context())
					require.ErrorContains(t, err, "bank-again-repartition")
				}
				_, err := w.try(next, deploy.Options{})
				require.ErrorContains(t, err, "first correct only the function that fails")
				require.Equal(t, topics, w.topics())

				w.start(failingAt(-1))
				w.deploy(next)
				w.hasRecords("out", "ann=100", "ann=113")
				w.hasRows("failed", "ann=2")
			})
		})
	}
}

// The plan finds the group with a member.
func TestJobThatIsAboutToCrashIsRefusedBeforeTheSideRun(t *testing.T) {
	slowly := func(n int64) int64 { <-time.After(8 * time.Second); return n }
	var failing release = func(top *stream.Topology) {
		top.Stream(topic("in")).Repartition("again").Map(slowly).TryMap(rejecting(13)).To(topic("out"))
	}
	simulate(t, func(t *testing.T, w *world) {
		w.start(failing)
		w.send("in", 0, "ann=13")
		w.settle()
		topics := w.topics()
		_, err := w.try(failing.and(paymentCounts), deploy.Options{})
		require.ErrorContains(t, w.run.Wait(), "rejected")
		require.ErrorIs(t, err, stream.ErrRefused)
		require.ErrorContains(t, err, "has unprocessed records")
		require.Equal(t, topics, w.topics())
	})
}
