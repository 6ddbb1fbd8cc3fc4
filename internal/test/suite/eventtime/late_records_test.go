package eventtime

import (
	"context"
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/weirstream/weir/internal/sink/dlq"
	"github.com/weirstream/weir/internal/test/kit/apptest"
	"github.com/weirstream/weir/join"
	"github.com/weirstream/weir/serde"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/watermark"
	"github.com/weirstream/weir/window"
)

const lateTopic = "job-weir-late"

var oneSecond = stream.Watermarks(watermark.Bounded(time.Second))

func finalCounts(counts stream.WindowedTable[string, int64]) {
	counts.Final().MapRecord(func(r stream.Record[string, int64]) string { return fmt.Sprint(r.Value) }).To(out)
}

// lateDroppers has a job for each operator that drops a record which is an hour late.
var lateDroppers = map[string]func(*stream.Topology, texts){
	"tumbling": func(_ *stream.Topology, s texts) { countPerMinute(s.GroupByKey()) },
	"repartitioned": func(_ *stream.Topology, s texts) {
		countPerMinute(s.GroupBy("all", func(string) string { return "k" }))
	},
	"hopping": func(_ *stream.Topology, s texts) {
		finalCounts(s.GroupByKey().Windowed(window.Hopping(time.Minute, 10*time.Second)).Count("counts"))
	},
	"sessions": func(_ *stream.Topology, s texts) {
		finalCounts(s.GroupByKey().Sessions(window.Gap(time.Minute)).Count("counts"))
	},
	"join": func(top *stream.Topology, s texts) {
		s.LeftJoin("pairs", top.Stream(right, oneSecond), join.Within(time.Minute), row).To(out)
	},
	"as-of join": func(top *stream.Topology, s texts) {
		s.JoinAsOf("priced", top.Stream(right, oneSecond).ToVersionedTable("prices", time.Hour), 0, secondOf).To(out)
	},
	"versioned table": func(top *stream.Topology, s texts) {
		top.Stream(right, oneSecond).JoinAsOf("priced", s.ToVersionedTable("prices", time.Minute), 0, secondOf).To(out)
	},
	"sort": func(_ *stream.Topology, s texts) {
		sorted, _ := s.SortByTime("sorted", time.Minute)
		sorted.To(out)
	},
	"deduplicate": func(_ *stream.Topology, s texts) { s.Deduplicate("once", stream.Identity[string], time.Minute).To(out) },
}

func (w *world) writeLateRecord() {
	w.write(record(left, "k", "first", second(7200)), record(left, "k", "late", second(3600)), record(left, "k", "last", second(7201)))
}

// letters returns the dead letters of a topic as "REASON KEY=VALUE".
func (w *world) letters(topic string) (found []string) {
	opened, err := dlq.Open(w.t.Context(), w.client(), topic)
	require.NoError(w.t, err)
	require.NoError(w.t, opened.Each(w.t.Context(), func(l *dlq.Letter) error {
		found = append(found, fmt.Sprintf("%s %s=%s", l.Reason, l.Key, l.Value))
		return nil
	}))
	return found
}

func (w *world) hasTopic(name string) bool {
	topics, err := kadm.NewClient(w.client()).ListTopics(w.t.Context())
	require.NoError(w.t, err)
	return topics.Has(name)
}

func TestLateRecordIsKeptUnlessItIsSkipped(t *testing.T) {
	for name, add := range lateDroppers {
		for topic, policy := range map[string]stream.ErrorPolicy{lateTopic: stream.Fail(), "dead": stream.DeadLetter("dead"), "": stream.Skip()} {
			t.Run(name+"/"+topic, func(t *testing.T) {
				simulate(t, 1, func(t *testing.T, w *world) {
					require.NoError(t, w.broker.CreateTopic("dead", 1, nil))
					w.writeLateRecord()
					top := stream.New("job")
					w.cfg.OnError = policy
					add(top, top.Stream(left, oneSecond))
					w.runToEnd(top)
					require.Equal(t, topic == lateTopic, w.hasTopic(lateTopic))
					if topic == "" {
						require.Empty(t, w.letters("dead"))
					} else {
						require.Equal(t, []string{"late k=late"}, w.letters(topic))
					}
				})
			})
		}
	}
}

func TestLateStreamNeedsNoLateTopic(t *testing.T) {
	simulate(t, 1, func(t *testing.T, w *world) {
		w.writeLateRecord()
		top := stream.New("job")
		windows := top.Stream(left, oneSecond).GroupByKey().Windowed(window.Tumbling(time.Minute))
		finalCounts(windows.Count("counts"))
		finalCounts(windows.Count("again"))
		windows.Late().To(out)
		w.runToEnd(top)
		require.Equal(t, []string{"late", "2", "2"}, w.output(time.Second))
		require.Empty(t, w.letters(lateTopic))
		require.False(t, w.hasTopic(lateTopic))
	})
}

// The order is not late, but its payment has expired before it.
func TestRecordThatCanMissItsPartnerIsKept(t *testing.T) {
	for grace, want := range map[time.Duration][]string{0: {"late k=order"}, 10 * time.Minute: nil} {
		simulate(t, 1, func(t *testing.T, w *world) {
			w.write(record(right, "k", "payment", second(480)), record(left, "other", "order", second(900)), record(left, "k", "order", second(420)))
			top := stream.New("job")
			top.Stream(left, oneSecond).Join("paid", top.Stream(right, oneSecond), join.Between(0, 10*time.Minute).Grace(grace), secondOf).To(out)
			w.runToEnd(top)
			require.Equal(t, want, w.letters(lateTopic))
			require.Len(t, w.output(time.Second), 1-len(want))
		})
	}
}

func TestPatternDoesNotMatchTheLateTopic(t *testing.T) {
	simulate(t, 1, func(t *testing.T, w *world) {
		w.writeLateRecord()
		for range 2 { // the second run finds the topic
			top := stream.New("job")
			countPerMinute(top.StreamPattern(stream.NewTopicPattern("left|job-.*", serde.String, serde.String), oneSecond).GroupByKey())
			w.runToEnd(top)
			require.Equal(t, []string{"late k=late"}, w.letters(lateTopic))
		}
	})
}

func TestLateTopicOutlivesItsSource(t *testing.T) {
	simulate(t, 1, func(t *testing.T, w *world) {
		const twoDays = "172800000"
		require.NoError(t, w.broker.CreateTopic("orders", 1, map[string]string{"retention.ms": twoDays}))
		top := stream.New("job")
		countPerMinute(top.Stream(text("orders"), oneSecond).GroupByKey())
		w.runToEnd(top)
		configs, err := kadm.NewClient(w.client()).DescribeTopicConfigs(t.Context(), lateTopic)
		require.NoError(t, err)
		values := map[string]string{}
		for _, c := range configs[0].Configs {
			values[c.Key] = c.MaybeValue()
		}
		require.Equal(t, "-1", values["retention.ms"])
	})
}

func TestJobThatCannotCreateItsLateTopicRunsUntilARecordIsLate(t *testing.T) {
	simulate(t, 1, func(t *testing.T, w *world) {
		w.broker.ControlKey(kmsg.CreateTopics.Int16(), func(r kmsg.Request) (kmsg.Response, error, bool) {
			w.broker.KeepControl()
			req := r.(*kmsg.CreateTopicsRequest)
			resp := req.ResponseKind().(*kmsg.CreateTopicsResponse)
			resp.Topics = []kmsg.CreateTopicsResponseTopic{{Topic: lateTopic, ErrorCode: kerr.PolicyViolation.Code}}
			return resp, nil, req.Topics[0].Topic == lateTopic
		})
		job := func() *stream.Topology { return counting("one input", left, watermark.Bounded(time.Second)) }
		w.write(record(left, "k", "order", second(6000)), record(left, "k", "order", second(7000)))
		run := apptest.Start(t, w.build(job()).Run)
		require.Equal(t, []string{"6000:1"}, w.output(3*time.Second))
		require.Contains(t, w.log.String(), "the job stops at its first late record")
		run.Stop()

		w.writeLateRecord()
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		require.ErrorContains(t, w.build(job()).Run(ctx), "topic "+lateTopic+" does not exist")

		require.NoError(t, w.broker.CreateTopic(lateTopic, 1, nil))
		w.runToEnd(job())
		require.Equal(t, []string{"late k=late"}, w.letters(lateTopic))
	})
}
