package engine_test

import (
	"context"
	"encoding/binary"
	"fmt"
	"math/rand/v2"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/vfs/errorfs"
	"github.com/prometheus/client_golang/prometheus"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/internal/runtime/hooks"
	"github.com/weirstream/weir/internal/test/kit/apptest"
	"github.com/weirstream/weir/internal/test/kit/kafkatest"
	"github.com/weirstream/weir/serde"
	"github.com/weirstream/weir/state"
	"github.com/weirstream/weir/stream"
)

const testTimeout = 5 * time.Minute // a run may have to wait for a session or transaction to time out

// counter counts visits per guest. Like typical user code, it panics if state that must exist is missing.
type counter struct {
	visits *state.Value[int64]
	list   *state.List[string]
}

func (c *counter) Process(ctx *stream.Context[string], r stream.Record[string, string]) error {
	n, _ := c.visits.Get()
	listed := 0
	for range c.list.All() {
		listed++
	}
	if !strings.HasPrefix(r.Value, "first") && (n == 0 || listed == 0) {
		panic("no state for a returning guest")
	}
	c.visits.Set(n + 1)
	c.list.Append(r.Value)
	ctx.Emit(fmt.Sprint(n + 1))
	return nil
}

// hotelApp is a test app that counts visits and optionally looks up rooms in a global table.
type hotelApp struct {
	rooms bool
	t     *testing.T
	addrs []string
	dir   string
	log   *apptest.Log
	fs    vfs.FS
	bulk  int64 // minimum changelog size, in records, for a bulk restore
	seen  int
	app   *stream.App
}

const guests = 500

func newHotelApp(t *testing.T) *hotelApp {
	h := &hotelApp{t: t, addrs: kafkatest.Fake(t).ListenAddrs(), dir: t.TempDir(), log: &apptest.Log{}}
	kafkatest.CreateTopic(t, h.addrs, "visits", 1, nil)
	kafkatest.CreateTopic(t, h.addrs, "rooms", 1, map[string]string{"cleanup.policy": "compact"})
	kafkatest.CreateTopic(t, h.addrs, "counts", 1, nil)
	h.produceForAllGuests("rooms", "12")
	return h
}

// produceForAllGuests writes one record per guest. Visit values are incompressible, so that the state spans many
// blocks.
func (h *hotelApp) produceForAllGuests(topic, value string) {
	var recs []*kgo.Record
	r := rand.New(rand.NewPCG(1, 2))
	for i := range guests {
		v := []byte(value)
		for topic == "visits" && len(v) < 500 {
			v = binary.BigEndian.AppendUint64(v, r.Uint64())
		}
		recs = append(recs, &kgo.Record{Topic: topic, Key: fmt.Append(nil, i), Value: v})
	}
	kafkatest.Produce(h.t, h.addrs, recs...)
}

func (h *hotelApp) build() *stream.App {
	top := stream.New("hotel")
	topic := func(name string) stream.Topic[string, string] {
		return stream.NewTopic(name, serde.String, serde.String)
	}
	counts := top.Stream(topic("visits")).Process("visits", func(op *stream.Operator) *counter {
		return &counter{op.Value[int64]("visits"), op.List[string]("list")}
	})
	if h.rooms {
		counts = counts.LeftJoinGlobal(top.GlobalTable(topic("rooms")), func(string) string { return "7" }, func(n string, room *string) string {
			return n + " in " + *room
		})
	}
	counts.To(topic("counts"))
	cfg := stream.Config{
		Brokers: h.addrs, StateDir: h.dir, Workers: 1, CheckpointAge: 50 * time.Millisecond, MemoryLimit: 32 << 20,
		OnError: stream.Skip(), Logger: h.log.Logger(),
	}
	hooks.Override(&cfg, hooks.Replacements{FS: h.fs, BulkFrom: h.bulk, Client: []kgo.Opt{kgo.Dialer(kafkatest.Dial)}})
	app, err := top.Build(cfg)
	require.NoError(h.t, err)
	return app
}

// run processes the available input and stops.
func (h *hotelApp) run() error {
	ctx, cancel := context.WithTimeout(h.t.Context(), testTimeout)
	defer cancel()
	return h.build().RunUntilEnd(ctx)
}

// requireCounts checks that each guest has exactly one new result, with count n.
func (h *hotelApp) requireCounts(n int) {
	h.t.Helper()
	all := kafkatest.ReadAll(h.t, h.addrs, "counts", kgo.ReadCommitted())[0][h.seen:]
	h.seen += len(all)
	got, want := map[string]string{}, map[string]string{}
	for _, r := range all {
		got[string(r.Key)] += string(r.Value)
	}
	for i := range guests {
		if want[fmt.Sprint(i)] = fmt.Sprint(n); h.rooms {
			want[fmt.Sprint(i)] += " in 12"
		}
	}
	require.Equal(h.t, want, got)
}

// Sstables corrupted while the app was stopped are detected on read, either while a global table loads or by a
// processor in the middle of a transaction. The record error policy (Skip) must not apply.
func TestCorruptStateIsRestored(t *testing.T) {
	for name, corrupt := range map[string]func(h *hotelApp){
		"one table":          (*hotelApp).corruptLargestTable,
		"a global table too": (*hotelApp).corruptAllTables,
		"all tables":         (*hotelApp).corruptAllTables,
	} {
		t.Run(name, kafkatest.Simulated(func(t *testing.T) {
			h, began := newHotelApp(t), time.Now()
			h.rooms = name == "a global table too"
			h.produceForAllGuests("visits", "first")
			require.NoError(t, h.run())
			h.requireCounts(1)
			corrupt(h)
			h.produceForAllGuests("visits", "again")
			require.NoError(t, h.run())
			h.requireCounts(2)
			require.Contains(t, h.log.String(), "discarding corrupt local state; it will be restored from the changelog")
			require.NotContains(t, h.log.String(), "panic")
			require.NotContains(t, h.log.String(), "exit")

			h.produceForAllGuests("visits", "again")
			require.NoError(t, h.run())
			h.requireCounts(3)
			require.Less(t, time.Since(began), 5*time.Second, "a run waited for a session or transaction to time out:\n%s", h.log)
		}))
	}
}

// corruptLargestTable corrupts rows in the middle of the largest sstable. Opening a task reads only the ends of the
// file.
func (h *hotelApp) corruptLargestTable() {
	largest := slices.MaxFunc(h.tables(), func(a, b sstable) int { return len(a.data) - len(b.data) })
	require.Greater(h.t, len(largest.data), 100<<10)
	h.flipBits(largest, len(largest.data)/3, len(largest.data)/2)
}

func (h *hotelApp) corruptAllTables() {
	for _, f := range h.tables() {
		h.flipBits(f, 0, len(f.data))
	}
}

type sstable struct {
	name string
	data []byte
}

func (h *hotelApp) tables() (list []sstable) {
	names, err := filepath.Glob(filepath.Join(h.dir, "pebble", "*.sst"))
	require.NoError(h.t, err)
	require.NotEmpty(h.t, names)
	for _, name := range names {
		b, err := os.ReadFile(name)
		require.NoError(h.t, err)
		list = append(list, sstable{name, b})
	}
	return list
}

func (h *hotelApp) flipBits(f sstable, from, to int) {
	for i := from; i < to; i++ {
		f.data[i] ^= 0x55
	}
	require.NoError(h.t, os.WriteFile(f.name, f.data, 0o600))
}

func TestRepeatedCorruptionStopsApp(t *testing.T) {
	h := newHotelApp(t)
	h.produceForAllGuests("visits", "first")
	require.NoError(t, h.run())
	h.requireCounts(1)
	h.fs, h.bulk = corruptingFS{vfs.Default}, 1
	h.produceForAllGuests("visits", "again")
	err := h.run()
	require.ErrorContains(t, err, "state directory "+h.dir+": corrupt file: ")
	require.ErrorContains(t, err, "so the disk is unreliable: move the state directory to another disk")
	h.fs = nil
	require.NoError(t, h.run())
	h.requireCounts(2)
}

// corruptingFS corrupts the first byte of every sstable on read.
type corruptingFS struct{ vfs.FS }

func (r corruptingFS) Open(name string, opts ...vfs.OpenOption) (vfs.File, error) {
	f, err := r.FS.Open(name, opts...)
	if err == nil && strings.HasSuffix(name, ".sst") {
		f = corruptingFile{f}
	}
	return f, err
}

type corruptingFile struct{ vfs.File }

func (r corruptingFile) ReadAt(b []byte, at int64) (int, error) {
	n, err := r.File.ReadAt(b, at)
	if at == 0 && n > 0 {
		b[0]++
	}
	return n, err
}

// runUntilFailure starts the app, calls injectFault once it is ready, and returns the error from Run.
func (h *hotelApp) runUntilFailure(injectFault func()) error {
	h.app = h.build()
	ctx, cancel := context.WithTimeout(h.t.Context(), testTimeout)
	defer cancel()
	ended := make(chan error, 1)
	go func() { ended <- h.app.Run(ctx) }()
	kafkatest.Eventually(h.t, testTimeout, h.app.Ready)
	before := len(h.log.String())
	injectFault()
	err := <-ended
	require.NoError(h.t, ctx.Err(), "the app must stop before the timeout")
	require.Less(h.t, strings.Count(h.log.String()[before:], "\n"), 20, "the failure must not flood the log")
	response := httptest.NewRecorder()
	h.app.Handler(prometheus.NewRegistry()).ServeHTTP(response, httptest.NewRequest(http.MethodGet, "/healthz", nil))
	require.Equal(h.t, http.StatusServiceUnavailable, response.Code)
	require.Equal(h.t, err.Error()+"\n", response.Body.String())
	return err
}

func TestDeletedStateDirectoryStopsApp(t *testing.T) {
	h := newHotelApp(t)
	h.produceForAllGuests("visits", "first")
	require.NoError(t, h.run())
	h.requireCounts(1)
	// Unlike RemoveAll, a rename cannot race with the files that Pebble creates.
	err := h.runUntilFailure(func() { require.NoError(t, os.Rename(h.dir, filepath.Join(t.TempDir(), "deleted"))) })
	require.EqualError(t, err, "state directory "+h.dir+": "+filepath.Join(h.dir, "pebble")+": the database directory no longer exists: "+
		"it was deleted or its disk was unmounted; restore it if possible, then restart the application; it resumes from the last commit")
	h.produceForAllGuests("visits", "again")
	require.NoError(t, h.run())
	h.requireCounts(2)
}

func TestFullDiskStopsApp(t *testing.T) {
	h := newHotelApp(t)
	var full atomic.Bool
	h.fs = errorfs.Wrap(vfs.Default, errorfs.InjectorFunc(func(op errorfs.Op) error {
		if full.Load() && (op.Kind == errorfs.OpFileWrite || op.Kind == errorfs.OpCreate) {
			return &os.PathError{Op: "write", Path: op.Path, Err: syscall.ENOSPC}
		}
		return nil
	}))
	h.produceForAllGuests("visits", "first")
	require.NoError(t, h.run())
	h.requireCounts(1)
	err := h.runUntilFailure(func() {
		full.Store(true)
		h.produceForAllGuests("visits", "again")
	})
	require.ErrorIs(t, err, syscall.ENOSPC)
	require.ErrorContains(t, err, ": no space left on device: the disk is full: free some space, then restart the application")
	err = h.run()
	require.ErrorContains(t, err, "state directory "+h.dir+": ")
	require.ErrorContains(t, err, "the disk is full: free some space")
	full.Store(false)
	require.NoError(t, h.run())
	h.requireCounts(2)
}
