package main

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/weirstream/weir/internal/store"
	"github.com/weirstream/weir/internal/test/kit/childapp"
	"github.com/weirstream/weir/internal/test/kit/verify"
)

// A tail describes how far a killed instance's state lagged behind its changelogs.
type tail struct {
	recent int64 // offsets committed within the checkpoint age before the kill
	lags   []lag
	// hasNewTask says that a task is left out, because it has run for less than the age: its restore may not be checkpointed yet, and
	// a worker that waits for a broker in a commit writes no rows.
	hasNewTask bool
}

// A lag compares a store's recorded position with its changelog partition.
type lag struct {
	place          // of the changelog
	position int64 // in Pebble
	aged     int64 // the last stable offset, one checkpoint age before the kill
}

// rows returns the number of rows older than the checkpoint age, and how many of them were not in Pebble.
//
// Offsets are no measure of that. A position ends at the last row, so it is always short of the commit marker and of the aborted
// records that follow, which is a large share of a changelog with few rows. Only purged records are counted by their offsets.
func (l lag) rows(log verify.Log) (old, missed int64) {
	below := func(offset int64) int64 { return min(offset, log.Start) + int64(len(before(log.Records, offset))) }
	return below(l.aged), max(below(l.aged)-below(l.position), 0)
}

// A clone is a copy of the state that a kill left behind.
type clone struct {
	dir     string
	process string
	ends    kadm.ListedOffsets // last stable offsets of the changelogs at the kill
}

// maxAudits is how many clones are kept for the audit.
const maxAudits = 6

var errNoState = errors.New("there is no state")

// slack allows for scheduling delays of kills and flushes.
const slack = time.Second

// inspect copies the state of a dead instance and compares its positions with where the changelogs ended.
func (g *harness) inspect(s *childapp.Instance, k killed) (*tail, clone, error) {
	c := clone{dir: filepath.Join(g.dir, "clone-"+s.Process.Name), process: s.Process.Name, ends: k.ends}
	if err := copyState(s.Dir, c.dir); err != nil {
		return nil, c, err
	}
	positions, err := positionsOf(c.dir)
	if err != nil {
		return nil, c, err
	}
	ends, ok1 := g.monitor.endsAt(k.at)
	aged, ok2 := g.monitor.endsAt(k.at.Add(-g.age - slack))
	if !ok1 || !ok2 {
		return nil, c, nil
	}
	t := &tail{}
	for id := range k.tasks {
		var task struct{ Sub, Partition int32 }
		if json.Unmarshal([]byte(id), &task) != nil {
			continue
		}
		if k.at.Sub(g.ledger.runsSince(s.Process.Name, id, k.at)) < g.age+slack {
			t.hasNewTask = true
			continue
		}
		for _, d := range g.app.stores {
			if d.Sub != task.Sub {
				continue
			}
			end, _ := ends.Lookup(d.Changelog, task.Partition)
			old, _ := aged.Lookup(d.Changelog, task.Partition)
			t.recent += max(end.Offset-old.Offset, 0)
			if old.Offset > 0 {
				t.lags = append(t.lags, lag{place{d.Changelog, task.Partition}, positions[place{d.Name, task.Partition}], old.Offset})
			}
		}
	}
	return t, c, nil
}

// A place is a partition of a store or a topic.
type place struct {
	name      string
	partition int32
}

// copyState copies a state directory. Sstables are immutable, so they are hard-linked.
func copyState(from, to string) error {
	source := filepath.Join(from, "pebble")
	files, err := os.ReadDir(source)
	if errors.Is(err, os.ErrNotExist) {
		return errNoState
	} else if err != nil {
		return err
	}
	if err := os.MkdirAll(filepath.Join(to, "pebble"), 0o755); err != nil {
		return err
	}
	joins := filepath.Join(from, "joins")
	if _, err := os.Stat(joins); err == nil {
		if err := os.CopyFS(filepath.Join(to, "joins"), os.DirFS(joins)); err != nil {
			return err
		}
	}
	for _, f := range files {
		src, dst := filepath.Join(source, f.Name()), filepath.Join(to, "pebble", f.Name())
		if strings.HasSuffix(f.Name(), ".sst") {
			err = os.Link(src, dst)
		} else {
			err = copyFile(src, dst)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

func copyFile(from, to string) (err error) {
	src, err := os.Open(from)
	if err != nil {
		return err
	}
	defer src.Close()
	dst, err := os.Create(to)
	if err != nil {
		return err
	}
	_, err = io.Copy(dst, src)
	return errors.Join(err, dst.Close())
}

// openState opens a state directory that no process uses.
func openState(dir string) (*store.DB, error) {
	return store.Open(store.Options{Dir: dir, MemoryLimit: 16 << 20, Logger: slog.New(slog.DiscardHandler)})
}

// positionsOf returns the recorded changelog positions.
func positionsOf(dir string) (at map[place]int64, err error) {
	db, err := openState(dir)
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, db.Close()) }()
	ranges, err := db.Ranges()
	if err != nil {
		return nil, fmt.Errorf("state %s: %w", dir, err)
	}
	at = map[place]int64{}
	for _, r := range ranges {
		at[place{r.Store, r.Partition}] = r.Position.Offset
	}
	return at, nil
}
