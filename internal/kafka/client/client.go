// Package client implements a worker's Kafka client: one consumer group member and one transactional producer. It
// extends franz-go with what the commit protocol needs.
package client

import (
	"context"
	"fmt"
	"slices"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/weirstream/weir/internal/dataflow/flow"
	"github.com/weirstream/weir/internal/kafka/assignor"
)

// Config holds the connection settings and group identity of a Client.
type Config struct {
	Context  context.Context // cancels produce calls blocked on a full buffer
	Common   []kgo.Opt       // brokers, TLS, SASL
	Last     []kgo.Opt       // applied last; for tests
	Group    string
	Instance string // group.instance.id, and the suffix of the transactional ID
	Balancer *assignor.Balancer
	Topics   []string // topics to consume
	Catalog  *Catalog
	Brokers  *Capabilities

	Transactional      bool
	SessionTimeout     time.Duration
	TransactionTimeout time.Duration
	FetchMaxBytes      int32                    // per partition
	BufferBytes        int64                    // size of the fetch buffer and of the produce buffer
	Batches            *BatchBudget             // shared by the workers; see ReleaseBatches
	Assigned           func(map[string][]int32) // called before fetching begins
	Blocked            func()                   // called when a rebalance is waiting for the worker
}

// Client is a worker's Kafka consumer and producer. Unless a method says otherwise, only the worker's goroutine may use
// it.
type Client struct {
	cfg          Config
	kgo          *kgo.Client
	cancel       context.CancelFunc // cancels all pending franz-go operations
	out          output
	beat         *heartbeats
	lastResponse lastResponse

	throttles throttles
	fetches   fetchBudget
	large     *largeBatches

	parts *assignment

	protocol TxnProtocol // fixed for the life of the client
	requests requestCounts
	unusable error // see ErrUnusable
}

// New creates a client, which immediately starts joining the group.
func New(cfg Config) (*Client, error) {
	c := &Client{cfg: cfg, beat: &heartbeats{maxGap: cfg.SessionTimeout / 2}, parts: newAssignment()}
	c.protocol = cfg.Brokers.TxnProtocol()
	c.out.init(c)
	c.fetches.init(&c.cfg)
	var life context.Context
	life, c.cancel = context.WithCancel(context.Background())
	protocol := []kgo.Opt{kgo.MaxVersions(cfg.Brokers.workerVersions(c.protocol)), kgo.WithHooks(&c.requests, &c.throttles)}
	consumer, err := newConsumer(cfg.BufferBytes/decodeOverhead, cfg.Batches, &c.fetches, slices.Concat(c.options(life), cfg.Last, protocol))
	if err != nil {
		return c, err
	}
	c.kgo, c.large = consumer.Client, consumer.large
	return c, nil
}

// Init initializes the transactional producer. This fences the previous producer with the same ID and ends its open
// transaction, which would block restoration. franz-go retries silently while the brokers cannot end that transaction,
// so Init gives up after the transaction timeout.
func (c *Client) Init(ctx context.Context) error {
	if !c.cfg.Transactional {
		return nil
	}
	bounded, cancel := context.WithTimeout(ctx, c.cfg.TransactionTimeout)
	defer cancel()
	_, _, err := c.kgo.ProducerID(bounded)
	if err != nil && bounded.Err() != nil && ctx.Err() == nil {
		return fmt.Errorf("cannot start the transactional producer: InitProducerId timed out after %v; "+
			"an earlier transaction with this transactional ID may be stuck; if this recurs, check the brokers, and look for the "+
			"transaction with streamrun txn list: %w", c.cfg.TransactionTimeout, err)
	}
	return c.Explain(ctx, err)
}

// assigned pauses new partitions until the worker has opened their tasks. franz-go reports a partition again if its
// topic metadata arrives late. Such partitions are not paused: their tasks may be running, and nothing would resume
// them.
func (c *Client) assigned(ctx context.Context, cl *kgo.Client, added map[string][]int32) {
	cl.PauseFetchPartitions(c.parts.missing(added))
	c.cfg.Balancer.OnAssigned(ctx, cl, added)
	c.parts.add(added)
	c.cfg.Assigned(added)
}

// lost is called when the member has been evicted from the group.
func (c *Client) lost(ctx context.Context, cl *kgo.Client, parts map[string][]int32) {
	c.parts.remove(parts)
	c.cfg.Balancer.OnLost(ctx, cl, parts)
}

// placeholderOffsets gives new partitions explicit offsets, so that franz-go sends no ListOffsets request whose late
// response could overwrite the worker's position. The values do not matter, because the worker sets offsets before
// fetching.
func placeholderOffsets(_ context.Context, offsets map[string]map[int32]kgo.Offset) (map[string]map[int32]kgo.Offset, error) {
	for _, ps := range offsets {
		for p, o := range ps {
			ps[p] = kgo.NewOffset().At(max(o.EpochOffset().Offset, 0))
		}
	}
	return offsets, nil
}

// Poll waits for fetched records until ctx is done. It blocks rebalances until AllowRebalance is called.
func (c *Client) Poll(ctx context.Context, maxRecords int) kgo.Fetches {
	return c.large.explain(c.kgo.PollRecords(ctx, maxRecords))
}

// ReleaseBatches returns the memory of the large batches that were polled completely to Config.Batches. If there are any, it first calls
// drop, which reports whether the worker now holds none of the records that it has polled, apart from copies.
func (c *Client) ReleaseBatches(drop func() bool) { c.large.release(drop) }

// RespondingBrokers returns the broker of each fetch response that has records. It assumes that partitions are fetched from their leaders.
func (c *Client) RespondingBrokers(fetches kgo.Fetches) (brokers []int32) {
	for _, f := range fetches {
		if len(f.Topics) > 0 && len(f.Topics[0].Partitions) > 0 && (kgo.Fetches{f}).NumRecords() > 0 {
			leader, _, _ := c.kgo.PartitionLeader(f.Topics[0].Topic, f.Topics[0].Partitions[0].Partition)
			brokers = append(brokers, leader)
		}
	}
	return brokers
}

// AllowRebalance lets a pending rebalance proceed. No transaction may be open.
func (c *Client) AllowRebalance() { c.kgo.AllowRebalance() }

// Resume seeks partitions to the given offsets and resumes fetching. Offsets with a leader epoch enable log truncation
// detection.
//
// A fetch request that is in flight lacks these partitions, and would hide their records for up to FetchMaxWait, while those on other
// brokers arrive. franz-go cancels it only for a seek that changes an offset or its epoch. So the partitions resume at the right offsets
// with a placeholder epoch, and a second seek corrects it. Nothing is polled in between.
func (c *Client) Resume(at map[string]map[int32]kgo.EpochOffset) {
	const placeholderEpoch = -2 // unknown, like -1, but different from every stored epoch
	parts := map[string][]int32{}
	provisional, final := map[string]map[int32]kgo.EpochOffset{}, map[string]map[int32]kgo.EpochOffset{}
	for topic, ps := range at {
		provisional[topic], final[topic] = map[int32]kgo.EpochOffset{}, map[int32]kgo.EpochOffset{}
		for p, o := range ps {
			parts[topic] = append(parts[topic], p)
			provisional[topic][p] = kgo.EpochOffset{Epoch: placeholderEpoch, Offset: o.Offset}
			if !c.cfg.Brokers.ValidatesEpochs() {
				o.Epoch = -1
			}
			final[topic][p] = o
		}
	}
	c.kgo.SetOffsets(provisional)
	c.kgo.ResumeFetchPartitions(parts)
	c.kgo.SetOffsets(final)
}

// Pause stops fetching partitions.
func (c *Client) Pause(parts map[string][]int32) { c.kgo.PauseFetchPartitions(parts) }

// Unpause resumes fetching partitions from where they were paused.
func (c *Client) Unpause(parts map[string][]int32) { c.kgo.ResumeFetchPartitions(parts) }

// closeTimeout is how long Close waits before it cancels pending requests.
const closeTimeout = 2 * time.Second

// Close closes the client and discards uncommitted work. It cancels requests after closeTimeout, because franz-go would
// wait up to 40 s for a pending join.
func (c *Client) Close() {
	defer time.AfterFunc(closeTimeout, c.cancel).Stop()
	c.kgo.CloseAllowingRebalance()
	// franz-go's Close ends with a poll, which blocks rebalances again. If the group was already left, the goroutine
	// that leaves it a second time would block forever and leak the client.
	c.kgo.AllowRebalance()
}

// Transactional reports whether the client writes in transactions.
func (c *Client) Transactional() bool { return c.cfg.Transactional }

// Kgo returns the underlying franz-go client, for admin requests.
func (c *Client) Kgo() *kgo.Client { return c.kgo }

// heartbeats is a client hook that records the time of the last coordinator response and the sizes of JoinGroup and
// SyncGroup requests.
type heartbeats struct {
	last, joined, synced atomic.Int64
	coordinator          atomic.Int32 // node ID

	// The hook cannot see error codes, so a response after a long gap may be the news that the member was removed.
	maxGap time.Duration
	lapsed atomic.Bool // there was such a gap, and ConfirmMembership has not succeeded since
}

// OnBrokerE2E implements kgo.HookBrokerE2E.
func (h *heartbeats) OnBrokerE2E(broker kgo.BrokerMetadata, key int16, e2e kgo.BrokerE2E) {
	switch kmsg.Key(key) {
	case kmsg.JoinGroup:
		h.joined.Store(int64(e2e.BytesWritten))
	case kmsg.SyncGroup:
		h.synced.Store(int64(e2e.BytesWritten))
	}
	switch kmsg.Key(key) {
	case kmsg.Heartbeat, kmsg.JoinGroup, kmsg.SyncGroup:
		if e2e.Err() == nil {
			if last := h.last.Load(); last != 0 && time.Since(time.Unix(0, last)) >= h.maxGap {
				h.lapsed.Store(true)
			}
			h.coordinator.Store(broker.NodeID)
			h.last.Store(time.Now().Add(-e2e.DurationE2E()).UnixNano())
		}
	}
}

// IsMember reports whether the last acknowledged heartbeat is within the session timeout, so that the session cannot
// have expired.
func (c *Client) IsMember() bool {
	return time.Since(time.Unix(0, c.beat.last.Load())) < c.cfg.SessionTimeout
}

// Fresh reports whether a heartbeat was acknowledged within half the session timeout, with no unconfirmed gap before
// it.
func (c *Client) Fresh() bool {
	return time.Since(time.Unix(0, c.beat.last.Load())) < c.beat.maxGap && !c.beat.lapsed.Load()
}

var _ interface {
	flow.Output
	End(*flow.Topic, int32) int64
} = (*Outputs)(nil)
