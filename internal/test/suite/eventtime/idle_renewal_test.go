package eventtime

import (
	"fmt"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/watermark"
)

const renewedTimeout = 15 * time.Second

// meetingPoints lists the ways in which the watermarks of two topics can meet.
var meetingPoints = map[string]func(l, r texts) texts{
	"two sources":                    func(l, r texts) texts { return l.Merge(r) },
	"source and repartition topic":   func(l, r texts) texts { return l.Merge(r.Repartition("r")) },
	"repartition topic and source":   func(l, r texts) texts { return l.Repartition("l").Merge(r) },
	"two repartition topics":         func(l, r texts) texts { return l.Repartition("l").Merge(r.Repartition("r")) },
	"repartition topics in sequence": func(l, r texts) texts { return l.Merge(r).Repartition("first").Repartition("second") },
}

// forMeetingPoints runs a test for each job that counts all records of both topics per minute, on three partitions.
func forMeetingPoints(t *testing.T, test func(t *testing.T, w *world, job func() *stream.Topology)) {
	for name, meet := range meetingPoints {
		t.Run(name, func(t *testing.T) {
			simulate(t, 3, func(t *testing.T, w *world) {
				w.cfg.Workers = 2
				test(t, w, func() *stream.Topology {
					top, idle := stream.New("job"), stream.Watermarks(watermark.Bounded(0).Idle(renewedTimeout))
					countPerMinute(meet(top.Stream(left, idle), top.Stream(right, idle)).GroupBy("by-value", stream.Identity))
					return top
				})
			})
		})
	}
}

// writeMinutes writes one record to a partition in each of three minutes.
func (w *world) writeMinutes(topic stream.Topic[string, string], partition int32, first int) {
	var records []*kgo.Record
	for minute := first; minute < first+3; minute++ {
		records = append(records, into(partition, record(topic, fmt.Sprint(minute), "go", second(60*minute+1))))
	}
	w.write(records...)
}

func TestBacklogThatArrivesByPartitionIsNotLate(t *testing.T) {
	forMeetingPoints(t, func(t *testing.T, w *world, job func() *stream.Topology) {
		w.start(job())
		var got []string
		for _, first := range []int{0, 3} { // into empty topics, and after an outage of the producer
			got = append(got, w.output(2*renewedTimeout)...)
			for _, topic := range []stream.Topic[string, string]{left, right} {
				for partition := range int32(3) {
					w.writeMinutes(topic, partition, first)
					got = append(got, w.output(2*time.Second)...)
				}
			}
		}
		require.Equal(t, []string{"0:6", "60:6", "120:6", "180:6", "240:6"}, got, "once all have woken, nothing waits for the timeout")
	})
}

func TestRenewedTimeoutsOfSilentPartitionsDoNotAddUp(t *testing.T) {
	for _, staysActive := range []bool{true, false} {
		t.Run(fmt.Sprint("stays active ", staysActive), func(t *testing.T) {
			forMeetingPoints(t, func(t *testing.T, w *world, job func() *stream.Topology) {
				w.start(job())
				require.Empty(t, w.output(2*renewedTimeout))
				w.writeMinutes(left, 0, 0)
				require.Empty(t, w.output(renewedTimeout-time.Second))
				if staysActive {
					w.write(record(left, "k", "go", second(122)))
				}
				require.Equal(t, []string{"0:1", "60:1"}, w.output(3*time.Second))
			})
		})
	}
}

// The new instance takes over readers, while some of their idle writers keep running.
func TestRenewedTimeoutSurvivesARebalance(t *testing.T) {
	strategy := watermark.Bounded(0).Idle(time.Minute)
	for waking := range int32(2) {
		t.Run(fmt.Sprint("partition ", waking), func(t *testing.T) {
			simulate(t, 2, func(t *testing.T, w *world) {
				write := func(partition int32) {
					for _, value := range []string{"a", "d"} { // one for each reader
						w.write(into(partition, record(left, "k", value, second(1))))
					}
					w.write(into(partition, record(left, "k", "a", second(61))))
				}
				w.start(regrouped(strategy))
				require.Empty(t, w.output(70*time.Second))
				write(waking)
				require.Empty(t, w.output(time.Second))
				w.cfg.Instance, w.disk = "second", vfs.NewMem()
				w.start(regrouped(strategy))
				require.Empty(t, w.output(40*time.Second))
				require.Regexp(t, `msg="task started" task=1_. worker=second`, w.log.String())
				write(1 - waking)
				require.Equal(t, []string{"0:2", "0:2"}, w.output(2*time.Second))
			})
		})
	}
}
