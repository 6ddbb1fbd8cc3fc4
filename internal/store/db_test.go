package store

import (
	"fmt"
	"math"
	"math/rand/v2"
	"os"
	"os/exec"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/vfs/errorfs"
	"github.com/stretchr/testify/require"

	"github.com/weirstream/weir/internal/test/kit/disk"
	"github.com/weirstream/weir/serde"
)

// childDir is the environment variable that passes the directory to the child process of TestOneProcessPerDirectory.
const childDir = "WEIR_STATE_TEST_DIR"

func TestMain(m *testing.M) {
	if dir := os.Getenv(childDir); dir != "" {
		_, err := Open(Options{Dir: dir})
		fmt.Println(err)
		return
	}
	os.Exit(m.Run())
}

//weir:race
func TestOneProcessPerDirectory(t *testing.T) {
	dir := t.TempDir()
	db, err := Open(Options{Dir: dir, MemoryLimit: 4 << 20})
	require.NoError(t, err)
	const message = "is the state directory in use by another process? Each process needs its own"

	_, err = Open(Options{Dir: dir})
	require.ErrorContains(t, err, message)
	require.ErrorContains(t, err, "state directory "+dir)

	child := exec.Command(os.Args[0])
	child.Env = append(os.Environ(), childDir+"="+dir)
	out, err := child.CombinedOutput()
	require.NoError(t, err)
	require.Contains(t, string(out), message)

	require.NoError(t, db.Close())
	db, err = Open(Options{Dir: dir})
	require.NoError(t, err, "Close releases the directory")
	require.NoError(t, db.Close())
}

//weir:race
func TestOpenFailsIfDirIsAFile(t *testing.T) {
	file := t.TempDir() + "/file"
	require.NoError(t, os.WriteFile(file, nil, 0o600))
	_, err := Open(Options{Dir: file})
	require.ErrorContains(t, err, "state directory "+file+": cannot open the database")
	require.NotContains(t, err.Error(), "another process")
}

// An idle instance calls Checkpoint periodically, which must cost nothing.
//
//weir:race
func TestCheckpointFlushesOnlyAfterWrites(t *testing.T) {
	var syncs atomic.Int64
	fs := vfs.NewCrashableMem()
	db := openDB(t, errorfs.Wrap(fs, errorfs.InjectorFunc(func(op errorfs.Op) error {
		if op.Kind == errorfs.OpFileSync || op.Kind == errorfs.OpFileSyncData {
			syncs.Add(1)
		}
		return nil
	})))
	defer func() { require.NoError(t, db.Close()) }()
	s, err := OpenKeyValue(lease(t, db, "key-value"), discardLog{}, serde.String)
	require.NoError(t, err)
	var want []string
	for n, key := range []string{"a", "b"} {
		r, _, err := s.Upsert([]byte(key))
		require.NoError(t, err)
		r.Value = "set"
		s.Touch(r)
		commitAndWrite(t, s, int64(n+1))
		require.NoError(t, db.Checkpoint())

		survivor := openDB(t, disk.Crashed(fs, 0, 0))
		restored, err := OpenKeyValue(lease(t, survivor, "key-value"), discardLog{}, serde.String)
		require.NoError(t, err)
		want = append(want, key+"=set")
		require.ElementsMatch(t, want, all(t, restored))
		require.NoError(t, survivor.Close())

		before := syncs.Load()
		require.NoError(t, db.Checkpoint())
		require.Equal(t, before, syncs.Load(), "syncs without a write")
	}
}

//weir:race
func TestLeases(t *testing.T) {
	db := tempDB(t)
	desc := Descriptor{Name: "counts", Kind: "key-value"}
	p, err := db.Lease(desc, 3)
	require.NoError(t, err)
	require.Equal(t, "counts", p.Name())
	require.EqualValues(t, 3, p.Number())
	_, err = db.Lease(desc, 3)
	require.ErrorIs(t, err, ErrLeased)
	require.ErrorContains(t, err, "store counts, partition 3:")
	other, err := db.Lease(desc, 4)
	require.NoError(t, err)
	other.Release()
	p.Release()
	again, err := db.Lease(desc, 3)
	require.NoError(t, err)
	p.Release() // must not release the new owner's lease
	_, err = db.Lease(desc, 3)
	require.ErrorIs(t, err, ErrLeased)
	again.Release()
}

func TestLeaseRejectsIncompatibleDescriptor(t *testing.T) {
	fs := vfs.NewMem()
	db := openDB(t, fs)
	desc := Descriptor{Name: "views", Kind: "window", Window: "tumbling 1m0s", Key: "string", Value: "int64"}
	p, err := db.Lease(desc, 0)
	require.NoError(t, err)
	p.Release()
	require.NoError(t, db.Close())

	db = openDB(t, fs) // also after a restart
	defer func() { require.NoError(t, db.Close()) }()
	changed := desc
	changed.Window, changed.Value = "tumbling 2m0s", "string"
	_, err = db.Lease(changed, 0)
	require.EqualError(t, err, `store views is incompatible with the state directory: window is now "tumbling 2m0s" but was "tumbling 1m0s"; `+
		`value encoding is now "string" but was "int64"; do one of these:
  - to keep the state, revert the change
  - to keep it with a changed value type, declare Topology.Migrate and run "streamrun restore"
  - to start with empty state, rename the operator`)
	_, err = db.Lease(desc, 1)
	require.NoError(t, err)
	for _, other := range []Descriptor{{}, {Name: "view"}, {Name: "viewss"}} {
		p, err := db.Lease(other, 0)
		require.NoError(t, err)
		require.NotEqual(t, rangePrefix(1, 0), p.prefix, "every store has a range of its own")
	}
}

func TestMalformedPosition(t *testing.T) {
	p := lease(t, tempDB(t), "key-value")
	require.NoError(t, pebbleOf(p.db).Set(p.key(positionKind, ""), []byte("short"), pebble.NoSync))
	_, _, err := p.Position()
	require.ErrorContains(t, err, "recorded position has 5 bytes, want 32")
}

//weir:race
func TestConcurrentPartitionsAreIsolated(t *testing.T) {
	db := tempDB(t)
	var tasks sync.WaitGroup
	for i := range 8 {
		tasks.Go(func() {
			k := storeKinds[i%len(storeKinds)]
			r := rand.New(rand.NewPCG(uint64(i), 1))
			for round := range 5 {
				p, err := db.Lease(Descriptor{Name: k.name, Kind: k.name}, int32(i))
				if err != nil {
					t.Error(err)
					return
				}
				if err := useConcurrently(r, k, p, fmt.Sprintf("task %d ", i), round); err != nil {
					t.Error(err)
				}
				p.Release()
				if _, err := db.Ranges(); err != nil {
					t.Error(err)
				}
			}
		})
	}
	tasks.Go(func() {
		for range 20 {
			if err := db.Checkpoint(); err != nil {
				t.Error(err)
			}
			db.DiskBytes()
		}
	})
	tasks.Wait()
}

func useConcurrently(r *rand.Rand, k storeKind, p *Partition, value string, round int) error {
	s, err := k.open(p, discardLog{}, serde.String)
	if err != nil {
		return err
	}
	for n := int64(1); n <= 10; n++ {
		for range 20 {
			if _, err := k.put(s, fmt.Sprintf("key %d", r.IntN(50)), value); err != nil {
				return err
			}
		}
		if err := s.Flush(n, nil); err != nil {
			return err
		}
		s.Committed(n, Position{Offset: int64(round)*1000 + n})
		if _, err := s.WriteBehind(n, math.MaxInt); err != nil {
			return err
		}
		if _, err := s.Evict(r.Int64N(4000)); err != nil {
			return err
		}
	}
	rows := 0
	err = s.All(func(key string, row *Row[string]) bool {
		if rows++; row.Value != value {
			err = fmt.Errorf("row %q is %q, want %q", key, row.Value, value)
		}
		return true
	})
	if err == nil && rows == 0 {
		err = fmt.Errorf("%sfinds no rows", value)
	}
	return err
}
