package external

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"strconv"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/weirstream/weir/internal/runtime/hooks"
	"github.com/weirstream/weir/internal/test/kit/apptest"
	"github.com/weirstream/weir/internal/test/kit/kafkatest"
	"github.com/weirstream/weir/serde"
	"github.com/weirstream/weir/stream"
)

const (
	timeout  = 3 * time.Minute
	logTopic = "job-out-changelog" // also the name of the group that holds the position
)

var input = stream.NewTopic("in", serde.String, serde.String)

type message struct{ id, value string }

// queue is an at-least-once target in memory.
type queue struct {
	before, after func(value string) error // optional; an error ends the batch before or after the message is stored

	mu       sync.Mutex
	messages []message
}

func (q *queue) Check(context.Context) error { return nil }

func (q *queue) Claim(_ context.Context, log stream.Log) (stream.Claim, error) {
	return stream.Claim{Log: log, Position: stream.PositionInKafka}, nil
}

func (q *queue) Apply(ctx context.Context, claim stream.Claim, records []stream.Record[string, string], _ int64) error {
	q.mu.Lock()
	defer q.mu.Unlock()
	for i, r := range records {
		if q.before != nil {
			if err := q.before(r.Value); err != nil {
				return err
			}
		}
		q.messages = append(q.messages, message{claim.Log.MessageID(stream.LogOffsets(ctx)[i]), r.Value})
		if q.after != nil {
			if err := q.after(r.Value); err != nil {
				return err
			}
		}
	}
	return nil
}

func (q *queue) received() []message {
	q.mu.Lock()
	defer q.mu.Unlock()
	return slices.Clone(q.messages)
}

// distinct returns the values that a consumer keeps if it drops repeated IDs.
func (q *queue) distinct() (values []string) {
	seen := map[string]bool{}
	for _, m := range q.received() {
		if !seen[m.id] {
			seen[m.id], values = true, append(values, m.value)
		}
	}
	return values
}

func topology(q *queue, policy stream.ErrorPolicy, opts ...stream.IntoOption) *stream.Topology {
	top := stream.New("job")
	top.Stream(input, stream.OnError(policy)).Into("out", q, opts...)
	return top
}

func numbers(from, to int) (values []string) {
	for i := from; i < to; i++ {
		values = append(values, strconv.Itoa(i))
	}
	return values
}

type sinkCluster struct {
	*kfake.Cluster
	t     *testing.T
	admin *kadm.Client
}

func newSinkCluster(t *testing.T) sinkCluster {
	t.Parallel()
	c := kafkatest.Fake(t, kfake.SeedTopics(1, "in", "dead"))
	return sinkCluster{c, t, kadm.NewClient(kafkatest.NewClient(t, c.ListenAddrs()))}
}

func (c sinkCluster) produce(from, to int) {
	var records []*kgo.Record
	for _, v := range numbers(from, to) {
		records = append(records, &kgo.Record{Topic: "in", Key: []byte("k"), Value: []byte(v)})
	}
	kafkatest.Produce(c.t, c.ListenAddrs(), records...)
}

func (c sinkCluster) build(top *stream.Topology, purgeEvery time.Duration) *stream.App {
	cfg := stream.Config{
		Brokers: c.ListenAddrs(), Instance: "one", Workers: 1, StateDir: c.t.TempDir(), Logger: slog.New(slog.DiscardHandler),
	}
	hooks.Override(&cfg, hooks.Replacements{PurgeEvery: purgeEvery})
	app, err := top.Build(cfg)
	require.NoError(c.t, err)
	return app
}

// runUntilEnd runs the topology until the sink has every record.
func (c sinkCluster) runUntilEnd(top *stream.Topology) {
	ctx, cancel := context.WithTimeout(c.t.Context(), timeout)
	defer cancel()
	require.NoError(c.t, c.build(top, 0).RunUntilEnd(ctx))
	require.NoError(c.t, ctx.Err())
}

func (c sinkCluster) start(app *stream.App) (stop func()) { return apptest.Start(c.t, app.Run).Stop }

func (c sinkCluster) position() kadm.Offset {
	stored, ok := kafkatest.CommittedOffsets(c.t, c.ListenAddrs(), logTopic).Lookup(logTopic, 0)
	require.True(c.t, ok)
	return stored
}

func (c sinkCluster) setPosition(o kadm.Offset) {
	offsets := kadm.Offsets{}
	offsets.Add(o)
	require.NoError(c.t, c.admin.CommitAllOffsets(c.t.Context(), logTopic, offsets))
}

var keep = stream.KeepLog(24 * time.Hour)

func TestRestartResumesAtThePositionInKafka(t *testing.T) {
	c, q := newSinkCluster(t), &queue{}
	c.produce(0, 50)
	c.runUntilEnd(topology(q, stream.Fail(), keep))
	require.Equal(t, numbers(0, 50), q.distinct())
	second := &queue{}
	c.produce(50, 80)
	c.runUntilEnd(topology(second, stream.Fail(), keep))
	require.Equal(t, numbers(50, 80), second.distinct())
}

func TestRepeatedRecordsKeepTheirIDs(t *testing.T) {
	c, failed := newSinkCluster(t), map[string]bool{}
	q := &queue{after: func(value string) error {
		if value != "7" && value != "31" || failed[value] {
			return nil
		}
		failed[value] = true
		return errors.New("the response was lost")
	}}
	c.produce(0, 50)
	c.runUntilEnd(topology(q, stream.Fail()))
	require.Greater(t, len(q.received()), 50)
	require.Equal(t, numbers(0, 50), q.distinct())
}

func TestRejectedRecordFollowsTheErrorPolicy(t *testing.T) {
	c := newSinkCluster(t)
	q := &queue{before: func(value string) error {
		if value == "19" {
			return stream.Permanent(errors.New("too large"))
		}
		return nil
	}}
	c.produce(0, 20)
	c.runUntilEnd(topology(q, stream.DeadLetter("dead"), keep))
	require.Equal(t, numbers(0, 19), q.distinct())
	require.Equal(t, "19", string(kafkatest.ReadAll(t, c.ListenAddrs(), "dead", kgo.ReadCommitted())[0][0].Value))
	c.runUntilEnd(topology(q, stream.Fail(), keep)) // the position is past the rejected record
}

func TestPositionOfAnotherTopicIDIsIgnored(t *testing.T) {
	c, q := newSinkCluster(t), &queue{}
	c.produce(0, 20)
	c.runUntilEnd(topology(q, stream.Fail(), keep))
	first, stale := len(q.received()), c.position()
	stale.Metadata = "an earlier topic"
	c.setPosition(stale)
	c.runUntilEnd(topology(q, stream.Fail(), keep))
	require.GreaterOrEqual(t, len(q.received()), first+20)
	require.Equal(t, numbers(0, 20), q.distinct())
}

// A zombie's late commit can move the position below the log start offset.
func TestDeliveredRecordsArePurgedAndAnOlderPositionIsHarmless(t *testing.T) {
	c, q := newSinkCluster(t), &queue{}
	stop := c.start(c.build(topology(q, stream.Fail()), time.Millisecond))
	produced := 0
	kafkatest.Eventually(t, timeout, func() error {
		c.produce(produced, produced+1) // a purge follows a commit
		produced++
		starts, err := c.admin.ListStartOffsets(t.Context(), logTopic)
		if start, _ := starts.Lookup(logTopic, 0); start.Offset < 2 {
			return errors.Join(errors.New("the log was not purged"), err)
		}
		return nil
	})
	stop()
	late := c.position()
	late.At = 1
	c.setPosition(late)
	c.produce(produced, produced+5)
	c.runUntilEnd(topology(q, stream.Fail()))
	require.Equal(t, numbers(0, produced+5), q.distinct())
}

func TestNothingIsSentWithoutTheGroupACL(t *testing.T) {
	c, q := newSinkCluster(t), &queue{}
	var granted atomic.Bool
	c.ControlKey(int16(kmsg.OffsetCommit), func(r kmsg.Request) (kmsg.Response, error, bool) {
		c.KeepControl()
		req := r.(*kmsg.OffsetCommitRequest)
		if req.Group != logTopic || granted.Load() {
			return nil, nil, false
		}
		resp := req.ResponseKind().(*kmsg.OffsetCommitResponse)
		resp.Topics = []kmsg.OffsetCommitResponseTopic{{Topic: logTopic, TopicID: req.Topics[0].TopicID,
			Partitions: []kmsg.OffsetCommitResponseTopicPartition{{ErrorCode: kerr.GroupAuthorizationFailed.Code}}}}
		return resp, nil, true
	})
	c.produce(0, 5)
	app := c.build(topology(q, stream.Fail()), 0)
	c.start(app)
	kafkatest.Eventually(t, timeout, func() error {
		if err := app.Ready(); !errors.Is(err, kerr.GroupAuthorizationFailed) {
			return fmt.Errorf("readiness does not report the missing ACL: %w", err)
		}
		return nil
	})
	require.Empty(t, q.received())
	granted.Store(true)
	kafkatest.Eventually(t, timeout, func() error {
		if got := q.distinct(); !slices.Equal(got, numbers(0, 5)) {
			return fmt.Errorf("received %v", got)
		}
		return nil
	})
}

func TestMessageIDFormatIsStable(t *testing.T) {
	require.Equal(t, "45b42ff75d4320dfd03ce53c-3-42", stream.Log{Topic: logTopic, ID: "id", Partition: 3}.MessageID(42))
	require.Nil(t, stream.LogOffsets(t.Context()))
}
