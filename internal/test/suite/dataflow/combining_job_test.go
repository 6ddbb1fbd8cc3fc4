package dataflow

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/aggregate"
	"github.com/weirstream/weir/internal/dataflow/flow"
	"github.com/weirstream/weir/internal/test/kit/apptest"
	"github.com/weirstream/weir/internal/test/kit/kafkatest"
	"github.com/weirstream/weir/serde"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/watermark"
)

type (
	amounts = stream.Stream[string, int64]
	grouped = stream.Grouped[string, int64]
)

const repartition = "app-by-shop-repartition"

var (
	in    = stream.NewTopic("in", serde.String, serde.Int64)
	sums  = stream.NewTopic("out", serde.String, serde.Int64)
	other = stream.NewTopic("other", serde.String, serde.Int64)
	sum   = aggregate.Sum(stream.Identity[int64])
)

func zero() int64          { return 0 }
func add(a, b int64) int64 { return a + b }

func minute(m int64) time.Time { return time.Unix(60*m, 0) }

// job returns a topology whose input goes through one repartition.
func job(rest func(top *stream.Topology, s amounts)) *stream.Topology {
	top := stream.New("app")
	rest(top, top.Stream(in, stream.Watermarks(watermark.Bounded(0).Idle(time.Minute))).Repartition("by-shop"))
	return top
}

func summed(_ *stream.Topology, s amounts) { s.GroupByKey().Summarize("total", sum).Updates().To(sums) }

// A cluster is an embedded broker with the topics of a job.
type cluster struct {
	t     *testing.T
	addrs []string
	log   *apptest.Log
}

func newCluster(t *testing.T) cluster {
	c := cluster{t, kafkatest.Fake(t, kfake.SeedTopics(1, in.Name, sums.Name, other.Name)).ListenAddrs(), &apptest.Log{}}
	c.log.ShowOnFailure(t)
	return c
}

// send writes n records with the value 1, to the given number of keys.
func (c cluster) send(n, keys int) {
	one, err := serde.Int64.Append(nil, 1)
	require.NoError(c.t, err)
	var records []*kgo.Record
	for i := range n {
		records = append(records, &kgo.Record{Topic: in.Name, Key: fmt.Append(nil, "shop", i%keys), Value: one, Timestamp: minute(1)})
	}
	kafkatest.Produce(c.t, c.addrs, records...)
}

func (c cluster) build(top *stream.Topology, cfg stream.Config) *stream.App {
	cfg.Brokers, cfg.StateDir, cfg.Workers, cfg.Logger = c.addrs, c.t.TempDir(), 1, c.log.Logger()
	cfg.Client = append(cfg.Client, kgo.Dialer(kafkatest.Dial))
	app, err := top.Build(cfg)
	require.NoError(c.t, err)
	return app
}

func (c cluster) run(top *stream.Topology) error {
	return c.build(top, stream.Config{}).RunUntilEnd(c.t.Context())
}

func (c cluster) latest(topic string) map[string]int64 {
	rows := map[string]int64{}
	for _, r := range slices.Concat(kafkatest.ReadAll(c.t, c.addrs, topic, kgo.ReadCommitted())...) {
		value, err := serde.Int64.Decode(r.Value)
		require.NoError(c.t, err)
		rows[string(r.Key)] = value
	}
	return rows
}

func (c cluster) awaitTotal(want int64) {
	c.t.Helper()
	kafkatest.Eventually(c.t, 2*time.Minute, func() error {
		if got := c.latest(sums.Name)["shop0"]; got != want {
			return fmt.Errorf("the total is %d, not %d", got, want)
		}
		return nil
	})
}

// traffic counts the data records that a job produces to its repartition topic. Read it after the job has ended.
type traffic struct{ records, partials, inPartials int64 }

func (n *traffic) OnProduceRecordBuffered(r *kgo.Record) {
	switch stamp, _, isPartial := flow.ParsePartial(r.Headers); {
	case isPartial:
		n.partials, n.inPartials = n.partials+1, n.inPartials+stamp.Records
	case r.Topic == repartition && !flow.IsWatermarkRecord(r.Headers):
		n.records++
	}
}
