package store

import (
	"fmt"
	"log/slog"
	"strings"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/vfs/errorfs"
	"github.com/stretchr/testify/require"

	"github.com/weirstream/weir/internal/store/packed"
)

func spillPage(p *Partition) bool {
	_, ok := p.newSpill(packed.MinPageSize).WritePage(make([]byte, packed.MinPageSize), packed.MinSlotSize)
	return ok
}

// The uses of the files beside Pebble. They ignore errors, since each must only return.
var fileUses = map[string]func(p *Partition){
	"join": func(p *Partition) {
		log, _ := p.db.joins.Open("log", nil, (&joinFiles{part: p}).guardWrite)
		_ = log.Append(strings.Repeat("k", 20), []byte("v"))
		_ = log.Flush()
		_ = p.db.joins.Sync()
		p.db.joins.Retire("log")
		_ = p.db.Checkpoint()
	},
	"spill file": func(p *Partition) {
		spillPage(p)
		p.Release()
	},
	"bulk restore": func(p *Partition) {
		_, _ = p.db.writeTable(func(w tableWriter) error { return w.Set(p.key(rowKind, "k"), nil) })
	},
}

func TestDiskThatFreezesAtAnyFileOperationFailsDatabase(t *testing.T) {
	for name, use := range fileUses {
		t.Run(name, func(t *testing.T) {
			n := int32(0)
			for froze := true; froze && !t.Failed(); n++ {
				synctest.Test(t, func(t *testing.T) { froze = freezeAt(t, n, use) })
			}
			require.Greater(t, n, int32(4))
		})
	}
}

// freezeAt blocks the operation with index n outside Pebble's directory, and reports whether there was one.
func freezeAt(t *testing.T, n int32, use func(*Partition)) bool {
	thaw, frozen, nth := make(chan struct{}), make(chan string, 1), errorfs.OnIndex(n)
	fault := &errorfs.Toggle{Injector: errorfs.InjectorFunc(func(op errorfs.Op) error {
		if !strings.Contains(op.Path, "pebble") && nth.Evaluate(op) {
			frozen <- op.Path
			<-thaw
		}
		return nil
	})}
	logs := &logBuffer{}
	o := logs.options("state")
	o.FS = errorfs.Wrap(vfs.NewMem(), fault)
	db, err := Open(o)
	require.NoError(t, err)
	p := lease(t, db, "table")
	fault.On()
	late := time.AfterFunc(2*hangsAfter, func() { close(thaw) })
	use(p)
	fault.Off()
	defer db.Close()
	require.True(t, late.Stop(), "the caller was not released")
	close(thaw)
	synctest.Wait()
	db.health.hung = make(chan struct{}) // otherwise Close leaves Pebble's goroutines behind
	if len(frozen) == 0 {
		return false
	}
	require.ErrorContains(t, db.Failure(), "state directory state: "+<-frozen+": the disk has not responded for 1m0s")
	require.Contains(t, logs.lines()[0], "state directory disk is not responding")
	return true
}

func TestSlowDiskOperationSucceeds(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		slow := errorfs.Wrap(vfs.NewMem(), errorfs.InjectorFunc(func(errorfs.Op) error {
			<-time.After(hangsAfter - time.Second)
			return nil
		}))
		h := newHealth("state", "pebble", slow, slog.New(slog.DiscardHandler))
		require.NoError(t, h.fs.MkdirAll("state", 0o755))
		require.Nil(t, h.firstFailure())
	})
}

func TestSpillFilesKeepToTheirShareOfOpenFiles(t *testing.T) {
	db := openDB(t, vfs.NewMem())
	defer db.Close()
	db.openFiles = divideOpenFiles(8)
	var parts []*Partition
	for i, fits := range []bool{true, true, false} {
		parts = append(parts, lease(t, db, fmt.Sprint("table", i)))
		require.Equal(t, fits, spillPage(parts[i]))
	}
	parts[0].Release()
	require.True(t, spillPage(parts[2]))
	require.Nil(t, db.Failure())
}

func TestFailureNamesTheLimitOfOpenFiles(t *testing.T) {
	require.ErrorContains(t, AtDirectory("state", syscall.EMFILE), "ulimit -n")
}
