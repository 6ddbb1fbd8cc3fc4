package eventtime

import (
	"fmt"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/stream"
)

// backlog is more records than a worker queues, and few enough for one fetch.
const backlog = 30_000

// writeBacklog writes n records to a partition of the topic left, one for each second of event time. Their values are "PARTITION:INDEX".
func (w *world) writeBacklog(partition int32, n int) {
	records := make([]*kgo.Record, n)
	for i := range records {
		records[i] = into(partition, record(left, "k", fmt.Sprint(partition, ":", i), second(i+1)))
	}
	w.transact(kgo.TryCommit, records...)
}

// rowEvery is the number of lookups between two updates of their row.
const rowEvery = 100

// writeRows gives a partition of the table right a backlog too, mostly of a key that is not looked up. The values are indexes.
func (w *world) writeRows(partition int32) {
	rows := make([]*kgo.Record, backlog)
	for i := range rows {
		key := "other"
		if i%rowEvery == 0 {
			key = "k"
		}
		rows[i] = into(partition, record(right, key, strconv.Itoa(i), second(i+1).Add(-time.Millisecond)))
	}
	w.write(rows...)
}

// slow returns an identity function that takes d of simulated time for the values with a prefix.
func slow(d time.Duration, prefix string) func(string) string {
	return func(v string) string {
		if strings.HasPrefix(v, prefix) {
			<-time.After(d)
		}
		return v
	}
}

// inOrder checks that values are the first records of their backlogs, and returns their number for each partition.
func inOrder(t *testing.T, values []string) map[string]int {
	counts := map[string]int{}
	for _, v := range values {
		partition, index, _ := strings.Cut(v, ":")
		require.Equal(t, strconv.Itoa(counts[partition]), index, "partition %s", partition)
		counts[partition]++
	}
	return counts
}

// The first fetch of each partition is five minutes of work. A join fills the queue of one input while it waits for the other.
func TestAllPartitionsOfASlowBacklogAdvance(t *testing.T) {
	const partitions = 4
	for _, operator := range []string{"map", "join"} {
		t.Run(operator, func(t *testing.T) {
			simulate(t, partitions, func(t *testing.T, w *world) {
				w.cfg.MemoryLimit = 512 << 20
				for p := range int32(partitions) {
					w.writeRows(p)
					w.writeBacklog(p, backlog)
				}
				top := stream.New("job")
				values := top.Stream(left)
				if operator == "join" {
					values = values.LeftJoinTable(top.Table(right), func(v string, _ *string) string { return v })
				}
				values.Map(slow(10*time.Millisecond, "")).To(out)
				w.start(top)

				counts := inOrder(t, w.output(40*time.Second))
				for p := range partitions {
					require.Greater(t, counts[strconv.Itoa(p)], 600, "an equal share is 1000 records: %v", counts)
				}
			})
		})
	}
}

// The slow partition fills the queues, and takes almost nothing out of them.
func TestFastPartitionKeepsUpBesideASlowBacklog(t *testing.T) {
	simulate(t, 2, func(t *testing.T, w *world) {
		w.cfg.MemoryLimit = 512 << 20
		w.writeBacklog(0, backlog)
		top := stream.New("job")
		top.Stream(left).Map(slow(100*time.Millisecond, "0:")).To(out)
		w.start(top)
		values := w.output(10 * time.Second)
		require.NotEmpty(t, values)

		const burst = 3000
		w.writeBacklog(1, burst)
		counts := inOrder(t, append(values, w.output(6*time.Second)...))
		require.Equal(t, burst, counts["1"])
	})
}

// A partition whose turn ends is fetched again. Meanwhile its task must not go ahead with its other input.
func TestLookupsAreExactWhilePartitionsTakeTurns(t *testing.T) {
	const partitions = 2
	simulate(t, partitions, func(t *testing.T, w *world) {
		w.cfg.MemoryLimit = 512 << 20
		for p := range int32(partitions) {
			w.writeRows(p)
			w.writeBacklog(p, backlog)
		}
		var joined atomic.Int64
		top := stream.New("job")
		top.Stream(left).LeftJoinTable(top.Table(right), func(v string, found *string) string {
			if joined.Add(1)%100 == 0 {
				v = slow(20*time.Millisecond, "")(v)
			}
			return v + "=" + row(v, found)
		}).To(out)
		w.runToEnd(top)

		values := w.output(2 * time.Second)
		for i, v := range values {
			lookup, found, _ := strings.Cut(v, "=")
			index, err := strconv.Atoi(lookup[len("0:"):])
			require.NoError(t, err)
			require.Equal(t, strconv.Itoa(index-index%rowEvery), found, "lookup %s", lookup)
			values[i] = lookup
		}
		require.Equal(t, map[string]int{"0": backlog, "1": backlog}, inOrder(t, values))
	})
}
