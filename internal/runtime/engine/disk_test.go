package engine_test

import (
	"bytes"
	"context"
	"encoding/binary"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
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
	"github.com/weirstream/weir/internal/test/kafkatest"
	"github.com/weirstream/weir/serde"
	"github.com/weirstream/weir/state"
	"github.com/weirstream/weir/stream"
)

const patience = time.Minute

// A journal is a log that a test reads while it is written.
type journal struct {
	mu   sync.Mutex
	text bytes.Buffer
}

func (j *journal) Write(b []byte) (int, error) {
	j.mu.Lock()
	defer j.mu.Unlock()
	return j.text.Write(b)
}

func (j *journal) String() string {
	j.mu.Lock()
	defer j.mu.Unlock()
	return j.text.String()
}

// A counter counts the visits of each guest. That the count is missing where there must be one makes it panic, as users'
// functions do.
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
		panic("a guest who was here before is not known")
	}
	c.visits.Set(n + 1)
	c.list.Append(r.Value)
	ctx.Emit(fmt.Sprint(n + 1))
	return nil
}

// A hotel counts visits, and may look rooms up in a global table.
type hotel struct {
	rooms bool
	t     *testing.T
	addrs []string
	dir   string
	said  *journal
	fs    vfs.FS
	bulk  int64 // from how many records on restores write tables
	seen  int
	app   *stream.App
}

const guests = 500

func newHotel(t *testing.T) *hotel {
	h := &hotel{t: t, addrs: kafkatest.Fake(t).ListenAddrs(), dir: t.TempDir(), said: &journal{}}
	kafkatest.CreateTopic(t, h.addrs, "visits", 1, nil)
	kafkatest.CreateTopic(t, h.addrs, "rooms", 1, map[string]string{"cleanup.policy": "compact"})
	kafkatest.CreateTopic(t, h.addrs, "counts", 1, nil)
	h.all("rooms", "12")
	return h
}

// all writes a record for each guest. Those of visits do not compress: state has many blocks.
func (h *hotel) all(topic, value string) {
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

func (h *hotel) build() *stream.App {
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
		OnError: stream.Skip(), Logger: slog.New(slog.NewTextHandler(h.said, nil)),
	}
	hooks.Override(&cfg, hooks.Replacements{FS: h.fs, BulkFrom: h.bulk})
	app, err := top.Build(cfg)
	require.NoError(h.t, err)
	return app
}

// run processes what is there.
func (h *hotel) run() error {
	ctx, cancel := context.WithTimeout(h.t.Context(), patience)
	defer cancel()
	return h.build().RunUntilEnd(ctx)
}

// counted checks that every guest was counted once more, to n.
func (h *hotel) counted(n int) {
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

// Tables that were damaged while the app was away are found when they are read: when the rows of a global table are, or in the
// middle of an interval, by a processor. The policy for records, here Skip, has no say in it.
func TestDamagedStateIsRestored(t *testing.T) {
	for name, damage := range map[string]func(h *hotel){
		"one table": (*hotel).damageOne, "a global table too": (*hotel).damageAll, "all tables": (*hotel).damageAll,
	} {
		t.Run(name, func(t *testing.T) {
			h := newHotel(t)
			h.rooms = name == "a global table too"
			h.all("visits", "first")
			require.NoError(t, h.run())
			h.counted(1)
			damage(h)
			h.all("visits", "again")
			require.NoError(t, h.run())
			h.counted(2)
			require.Contains(t, h.said.String(), "state is damaged: it is thrown away, and restored from its changelog")
			require.NotContains(t, h.said.String(), "panic")

			h.all("visits", "again")
			require.NoError(t, h.run())
			h.counted(3)
		})
	}
}

// damageOne changes bytes in the middle of the largest table, where rows are. What is read when a task opens is at its ends.
func (h *hotel) damageOne() {
	largest := slices.MaxFunc(h.tables(), func(a, b table) int { return len(a.data) - len(b.data) })
	require.Greater(h.t, len(largest.data), 100<<10)
	h.change(largest, len(largest.data)/3, len(largest.data)/2)
}

func (h *hotel) damageAll() {
	for _, f := range h.tables() {
		h.change(f, 0, len(f.data))
	}
}

type table struct {
	name string
	data []byte
}

func (h *hotel) tables() (list []table) {
	names, err := filepath.Glob(filepath.Join(h.dir, "pebble", "*.sst"))
	require.NoError(h.t, err)
	require.NotEmpty(h.t, names)
	for _, name := range names {
		b, err := os.ReadFile(name)
		require.NoError(h.t, err)
		list = append(list, table{name, b})
	}
	return list
}

func (h *hotel) change(f table, from, to int) {
	for i := from; i < to; i++ {
		f.data[i] ^= 0x55
	}
	require.NoError(h.t, os.WriteFile(f.name, f.data, 0o600))
}

// A disk that damages all that it is given is not given it for ever.
func TestDiskThatDamagesEverything(t *testing.T) {
	h := newHotel(t)
	h.all("visits", "first")
	require.NoError(t, h.run())
	h.counted(1)
	h.fs, h.bulk = rotten{vfs.Default}, 1
	h.all("visits", "again")
	err := h.run()
	require.ErrorContains(t, err, "state directory "+h.dir+": a file is damaged: ")
	require.ErrorContains(t, err, "so the disk cannot be trusted: choose another for the state directory")
	h.fs = nil
	require.NoError(t, h.run())
	h.counted(2)
}

// rotten is a file system that gives back other bytes of tables than it was given.
type rotten struct{ vfs.FS }

func (r rotten) Open(name string, opts ...vfs.OpenOption) (vfs.File, error) {
	f, err := r.FS.Open(name, opts...)
	if err == nil && strings.HasSuffix(name, ".sst") {
		f = rottenFile{f}
	}
	return f, err
}

type rottenFile struct{ vfs.File }

func (r rottenFile) ReadAt(b []byte, at int64) (int, error) {
	n, err := r.File.ReadAt(b, at)
	if at == 0 && n > 0 {
		b[0]++
	}
	return n, err
}

// ended runs the app, lets harm happen when it is ready, and returns how Run ended.
func (h *hotel) ended(harm func()) error {
	h.app = h.build()
	ctx, cancel := context.WithTimeout(h.t.Context(), patience)
	defer cancel()
	ended := make(chan error, 1)
	go func() { ended <- h.app.Run(ctx) }()
	kafkatest.Eventually(h.t, patience, h.app.Ready)
	before := len(h.said.String())
	harm()
	err := <-ended
	require.NoError(h.t, ctx.Err(), "it ends by itself")
	require.Less(h.t, strings.Count(h.said.String()[before:], "\n"), 20, "it says it once")
	answer := httptest.NewRecorder()
	h.app.Handler(prometheus.NewRegistry()).ServeHTTP(answer, httptest.NewRequest(http.MethodGet, "/healthz", nil))
	require.Equal(h.t, http.StatusServiceUnavailable, answer.Code)
	require.Equal(h.t, err.Error()+"\n", answer.Body.String())
	return err
}

func TestStateDirectoryIsDeleted(t *testing.T) {
	h := newHotel(t)
	h.all("visits", "first")
	require.NoError(t, h.run())
	h.counted(1)
	err := h.ended(func() { require.NoError(t, os.RemoveAll(h.dir)) })
	require.EqualError(t, err, "state directory "+h.dir+": "+filepath.Join(h.dir, "pebble")+": the database's folder does not exist "+
		"any more: was it deleted, or its disk taken away? Put it back or leave it, and start the app again: it goes on from the last commit")
	h.all("visits", "again")
	require.NoError(t, h.run())
	h.counted(2)
}

func TestDiskIsFull(t *testing.T) {
	h := newHotel(t)
	var full atomic.Bool
	h.fs = errorfs.Wrap(vfs.Default, errorfs.InjectorFunc(func(op errorfs.Op) error {
		if full.Load() && (op.Kind == errorfs.OpFileWrite || op.Kind == errorfs.OpCreate) {
			return &os.PathError{Op: "write", Path: op.Path, Err: syscall.ENOSPC}
		}
		return nil
	}))
	h.all("visits", "first")
	require.NoError(t, h.run())
	h.counted(1)
	err := h.ended(func() {
		full.Store(true)
		h.all("visits", "again")
	})
	require.ErrorIs(t, err, syscall.ENOSPC)
	require.ErrorContains(t, err, ": no space left on device: the disk is full: make room, and start the app again")
	err = h.run()
	require.ErrorContains(t, err, "state directory "+h.dir+": ")
	require.ErrorContains(t, err, "the disk is full: make room")
	full.Store(false)
	require.NoError(t, h.run())
	h.counted(2)
}
