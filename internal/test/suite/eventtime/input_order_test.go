package eventtime

import (
	"errors"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/serde"
	"github.com/weirstream/weir/stream"
)

// prefixed decodes only the values of one event type.
type prefixed struct {
	serde.Serde[string]
	prefix string
}

func (p prefixed) Decode(b []byte) (string, error) {
	if !strings.HasPrefix(string(b), p.prefix) {
		return "", errors.New("another event type")
	}
	return string(b), nil
}

func TestRecordRejectedByOneDeclarationKeepsItsTime(t *testing.T) {
	simulate(t, 1, func(t *testing.T, w *world) {
		w.write(record(right, "k", "row", second(0)), record(left, "k", "order", second(10)))
		top, skip := stream.New("job"), stream.OnError(stream.Skip())
		rows := top.Table(right)
		for _, kind := range []string{"order", "refund"} {
			topic := stream.NewTopic[string, string]("left", serde.String, prefixed{serde.String, kind})
			top.Stream(topic, skip).LeftJoinTable(rows, row).To(out)
		}
		w.runToEnd(top)
		require.Equal(t, []string{"row"}, w.output(time.Second))
	})
}

func timeInValue(v string) time.Time {
	n, _ := strconv.Atoi(v[strings.Index(v, "@")+1:])
	return second(n)
}

func TestReplayedDeleteDoesNotOvertakeEarlierLookups(t *testing.T) {
	simulate(t, 1, func(t *testing.T, w *world) {
		w.write(record(right, "k", "row@0", second(0)), record(left, "k", "order", second(50)), record(right, "k", "", second(100)))
		top := stream.New("job")
		top.Stream(left).LeftJoinTable(top.Table(right.Timestamps(timeInValue)), row).To(out)
		w.runToEnd(top)
		require.Equal(t, []string{"row@0"}, w.output(time.Second))
	})
}

func TestRepartitionedTombstoneDoesNotHoldBackTable(t *testing.T) {
	simulate(t, 1, func(t *testing.T, w *world) {
		w.write(record(right, "gone", "", time.Now()), record(right, "k", "row@0", time.Now()), record(left, "k", "order", second(50)))
		top := stream.New("job")
		rows := top.Stream(right.Timestamps(timeInValue)).Repartition("rows").ToTable("table")
		top.Stream(left).Repartition("orders").LeftJoinTable(rows, row).To(out)
		w.runToEnd(top)
		require.Equal(t, []string{"row@0"}, w.output(time.Second))
	})
}

// The longer run takes several fetches, and is more than a task queues.
func TestRunOfTombstonesDoesNotHoldBackTable(t *testing.T) {
	for _, tombstones := range []int{3, 50_000} {
		simulate(t, 1, func(t *testing.T, w *world) {
			var table []*kgo.Record
			for range tombstones {
				table = append(table, record(right, "gone", "", time.Now()))
			}
			w.write(append(table, record(right, "k", "row@0", time.Now()))...)
			w.write(record(left, "k", "order", second(50)))
			top := stream.New("job")
			top.Stream(left).LeftJoinTable(top.Table(right.Timestamps(timeInValue)), row).To(out)
			w.runToEnd(top)
			require.Equal(t, []string{"row@0"}, w.output(time.Second))
		})
	}
}

// The table is far ahead, so its input pauses. Its queue then often ends with a tombstone, which must still wait for its time.
func TestDeleteInAPausedInputDoesNotOvertakeEarlierLookups(t *testing.T) {
	const rounds, deletes = 1000, 96
	simulate(t, 1, func(t *testing.T, w *world) {
		var table, lookups []*kgo.Record
		var want []string
		for i := range rounds {
			want = append(want, "row@"+strconv.Itoa(3*i))
			table = append(table, record(right, "k", want[i], second(3*i)))
			lookups = append(lookups, record(left, "k", "order", second(3*i+1)))
			for range deletes {
				table = append(table, record(right, "k", "", second(3*i+2)))
			}
		}
		w.write(table...)
		w.write(lookups...)
		top := stream.New("job")
		top.Stream(left).LeftJoinTable(top.Table(right.Timestamps(timeInValue)), row).To(out)
		w.runToEnd(top)
		require.Equal(t, want, w.output(time.Second))
	})
}
