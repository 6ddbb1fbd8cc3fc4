package operator

import (
	"errors"
	"log/slog"
	"math"
	"strings"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/internal/dataflow/flow"
	"github.com/weirstream/weir/internal/store"
	"github.com/weirstream/weir/serde"
	"github.com/weirstream/weir/window"
)

// Node IDs in a fixture.
const (
	upstream int32 = iota
	node
)

// A fixture is a task for one operator, on partition 5. It records output, drops and deadlines.
type fixture struct {
	t       *testing.T
	task    *flow.Env
	ctx     flow.Context
	sent    []sentRecord
	lowered []int64 // deadlines reported by the operator
	log     []string
	part    *store.Partition // of the store that was opened last
	now     int64
}

// A sentRecord is a record written to a topic.
type sentRecord struct {
	topic      string
	partition  int32
	key, value []byte
	ms         int64
	carried    int64 // set only by SendCarried
	headers    []kgo.RecordHeader
}

func newFixture(t *testing.T) *fixture {
	r := &fixture{t: t}
	open := func(_ int, d store.Descriptor) (*store.Partition, store.Changelog, store.Progress, error) {
		db, err := store.Open(store.Options{Dir: "state", FS: vfs.NewMem(), Logger: slog.New(slog.DiscardHandler)})
		require.NoError(t, err)
		part, err := db.Lease(d, 5)
		require.NoError(t, err)
		r.part = part
		t.Cleanup(func() {
			part.Release()
			require.NoError(t, db.Close())
		})
		return part, r, store.Progress{Closed: math.MinInt64}, nil
	}
	r.task = flow.NewEnv(0, 5, r, []string{"upstream", "operator"}, open)
	r.task.Now = func() int64 { return r.now }
	r.task.Sleep = func(int64) error { return nil }
	r.task.OnLowerDeadline(func(n int, deadline int64) {
		require.EqualValues(t, node, n)
		r.lowered = append(r.lowered, deadline)
	})
	r.ctx = flow.Context{Env: r.task, Carried: math.MinInt64, Fired: math.MinInt64}
	return r
}

func (r *fixture) Topic(name string) (*flow.Topic, error) {
	if name == "dlq" {
		return &flow.Topic{Name: name, Partitions: 4}, nil
	}
	return nil, errors.New("no such topic")
}

func (r *fixture) Send(t *flow.Topic, partition int32, key, value []byte, ms int64, hs []kgo.RecordHeader) {
	r.sent = append(r.sent, sentRecord{t.Name, partition, clone(key), clone(value), ms, 0, hs})
}

func (r *fixture) SendCarried(t *flow.Topic, partition int32, key, value []byte, ms, carried int64, _ []byte, hs []kgo.RecordHeader) {
	r.sent = append(r.sent, sentRecord{t.Name, partition, clone(key), clone(value), ms, carried, hs})
}

// Append implements store.Changelog.
func (r *fixture) Append(key string, value []byte, _ int64) {
	if value == nil {
		key += " deleted"
	}
	r.log = append(r.log, key)
}

func clone(b []byte) []byte {
	if b == nil {
		return nil
	}
	return append([]byte{}, b...)
}

// drops returns and clears the drop count for a reason. It requires all other counts to be zero.
func (r *fixture) drops(reason flow.Reason) int64 {
	k := flow.DropKey{Node: node, Reason: reason}
	n := r.task.Drops[k]
	delete(r.task.Drops, k)
	require.Empty(r.t, r.task.Drops)
	return n
}

// failure returns and clears the task's error message.
func (r *fixture) failure() string {
	err := r.ctx.Err
	r.ctx.Err = nil
	if err == nil {
		return ""
	}
	return err.Error()
}

// An output is a record as a downstream operator receives it.
type output[V any] struct {
	key     string
	value   V
	time    int64
	carried int64
	window  window.Span
	deleted bool
	headers string
}

// collect returns an operator that appends its input to list.
func collect[V any](list *[]output[V]) flow.Push[string, V] {
	return func(c *flow.Context, k string, v V) {
		*list = append(*list, output[V]{k, v, c.Time, c.Carried, c.Window, c.Deleted, headerText(c.Headers)})
	}
}

func headerText(hs []kgo.RecordHeader) string {
	var list []string
	for _, h := range hs {
		list = append(list, h.Key+":"+string(h.Value))
	}
	return strings.Join(list, " ")
}

func header(key, value string) []kgo.RecordHeader {
	return []kgo.RecordHeader{{Key: key, Value: []byte(value)}}
}

// even is a serde of even numbers, which are one byte each.
type even struct{}

func (even) Append(dst []byte, n int64) ([]byte, error) {
	if n%2 != 0 {
		return dst, errors.New("odd")
	}
	return append(dst, byte(n)), nil
}

func (even) Decode(b []byte) (int64, error) {
	if len(b) != 1 || b[0]%2 != 0 {
		return 0, errors.New("odd")
	}
	return int64(b[0]), nil
}

// sums returns the Spec of a sum whose aggregator panics on the value 13.
func sums(kind string) Spec[string, int64, int64] {
	return Spec[string, int64, int64]{
		Node: node, Policy: &flow.Policy{Action: flow.Skip}, Descriptor: store.Descriptor{Name: "sums", Kind: kind},
		Key: serde.String, Value: serde.Int64,
		Fold: Fold[int64, int64]{
			Add: func(a, v, _ int64, _ bool) int64 {
				if v == 13 {
					panic("thirteen")
				}
				return a + v
			},
			Merge: func(a, b int64) int64 { return a + b },
		},
	}
}
