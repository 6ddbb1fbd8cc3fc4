// Package client is a worker's connection to Kafka: one consumer, one group
// member and one transactional producer. It adds to franz-go's client what the
// commit protocol needs and no more.
package client

import (
	"context"
	"fmt"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/kversion"

	"github.com/weirstream/weir/internal/dataflow/flow"
	"github.com/weirstream/weir/internal/kafka/assignor"
	"github.com/weirstream/weir/internal/kafka/txn"
)

// A Config says what a client connects to, and as whom.
type Config struct {
	Context  context.Context // ends waiting for room to write
	Common   []kgo.Opt       // brokers, TLS, SASL
	Last     []kgo.Opt       // by tests
	Group    string
	Instance string // the group's static member id, and the end of the transactional id
	Balancer *assignor.Balancer
	Topics   []string // to read
	Catalog  *Catalog

	Transactional      bool
	SessionTimeout     time.Duration
	TransactionTimeout time.Duration
	FetchMaxBytes      int32                    // of one partition's part of a fetch
	BufferBytes        int64                    // for records fetched ahead, and as much for records to be written
	OffsetFetch        int16                    // the oldest version of that request that brokers take
	Assigned           func(map[string][]int32) // before fetching begins
	Blocked            func()                   // a rebalance waits for the worker
}

// A Client is a worker's client. It is used by the worker's goroutine.
type Client struct {
	cfg  Config
	kgo  *kgo.Client
	end  context.CancelFunc // of all that kgo waits for
	out  output
	beat *heartbeats

	parts *assignment

	offsetCommits unanswered
	commitInDoubt bool // see ErrUnansweredCommit
}

// decoded is about how many times its bytes a fetched record takes in memory.
const decoded = 4

// New connects. Joining the group begins at once.
func New(cfg Config) (*Client, error) {
	c := &Client{cfg: cfg, beat: &heartbeats{maxGap: cfg.SessionTimeout / 2}, parts: newAssignment()}
	c.offsetCommits.key = kmsg.OffsetCommit
	c.out.init(c)
	var life context.Context
	life, c.end = context.WithCancel(context.Background())
	opts := append([]kgo.Opt{
		kgo.WithContext(life), kgo.RetryBackoffFn(backoff), kgo.RequestRetries(retries), kgo.MaxVersions(cfg.versions()),
	}, cfg.Common...)
	opts = append(opts,
		kgo.ConsumerGroup(cfg.Group), kgo.InstanceID(cfg.Instance), kgo.Balancers(cfg.Balancer), kgo.ConsumeTopics(cfg.Topics...),
		kgo.SessionTimeout(cfg.SessionTimeout), kgo.RebalanceTimeout(30*time.Second),
		kgo.HeartbeatInterval(min(time.Second, cfg.SessionTimeout/4)),
		kgo.BlockRebalanceOnPoll(), kgo.DisableAutoCommit(), kgo.KeepControlRecords(),
		kgo.FetchIsolationLevel(kgo.ReadCommitted()),
		// The worker sets offsets itself, before it lets a partition be fetched:
		// there is no policy that could skip or repeat records.
		kgo.ConsumeResetOffset(kgo.NoResetOffset()),
		kgo.AdjustFetchOffsetsFn(unasked),
		kgo.FetchMaxPartitionBytes(cfg.FetchMaxBytes),
		kgo.FetchMaxBytes(int32(min(max(cfg.BufferBytes/decoded, int64(cfg.FetchMaxBytes)), 50<<20))),
		kgo.FetchMaxWait(500*time.Millisecond),
		kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.ProducerBatchCompression(kgo.NoCompression()),
		kgo.ProducerBatchMaxBytesFn(cfg.Catalog.MaxBytes), kgo.MaxBufferedRecords(1<<20), kgo.MaxBufferedBytes(int(cfg.BufferBytes)),
		kgo.ProducerLinger(5*time.Millisecond),
		kgo.OnPartitionsAssigned(c.assigned), kgo.OnPartitionsLost(c.lost),
		kgo.OnPartitionsRevoked(func(_ context.Context, _ *kgo.Client, parts map[string][]int32) { c.parts.remove(parts) }),
		kgo.OnPartitionsCallbackBlocked(func(context.Context, *kgo.Client) { cfg.Blocked() }),
		kgo.WithHooks(c.beat, &c.offsetCommits), Pools(cfg.BufferBytes/2),
	)
	if cfg.Transactional {
		opts = append(opts, kgo.TransactionalID(txn.ID(cfg.Group, cfg.Instance)), kgo.TransactionTimeout(cfg.TransactionTimeout))
	}
	var err error
	c.kgo, err = kgo.NewClient(append(opts, cfg.Last...)...)
	return c, err
}

// versions are those of requests that the client makes. When it takes partitions over, franz-go asks for their committed offsets, in one
// question, and fetches none of them before it is answered, though the worker sets positions of its own. That would wait for as long as one
// of the offsets is in an open transaction, and would leave out topics of which a broker has not heard yet. The question of older versions
// waits for nobody, and names topics. Brokers of the future may not take it any more.
func (cfg *Config) versions() *kversion.Versions {
	const neverWaits = 6
	v := kversion.Stable()
	if cfg.OffsetFetch <= neverWaits {
		v.SetMaxKeyVersion(int16(kmsg.OffsetFetch), neverWaits)
	}
	return v
}

// Init makes the client the one producer with its transactional id: it ends the
// transaction that a predecessor may have left open, on which restoring would
// wait, and fences that predecessor. Brokers that cannot end it ask for patience
// for as long as that lasts, which the client has without a word: so this gives
// up after a while, and says why.
func (c *Client) Init(ctx context.Context) error {
	if !c.cfg.Transactional {
		return nil
	}
	bounded, cancel := context.WithTimeout(ctx, c.cfg.TransactionTimeout)
	defer cancel()
	_, _, err := c.kgo.ProducerID(bounded)
	if err != nil && bounded.Err() != nil && ctx.Err() == nil {
		return fmt.Errorf("no answer within %v, perhaps since a transaction does not end that was open under its id: %w",
			c.cfg.TransactionTimeout, err)
	}
	return c.Explain(ctx, err)
}

// assigned runs before the first fetch: the worker has the partitions paused
// until it has opened their tasks. Of those that the client has already, it is
// told again when it hears late of their topic: their tasks may run by then, and
// nobody would resume them.
func (c *Client) assigned(ctx context.Context, cl *kgo.Client, added map[string][]int32) {
	cl.PauseFetchPartitions(c.parts.missing(added))
	c.cfg.Balancer.OnAssigned(ctx, cl, added)
	c.parts.add(added)
	c.cfg.Assigned(added)
}

// lost runs when the group has thrown the member out.
func (c *Client) lost(ctx context.Context, cl *kgo.Client, parts map[string][]int32) {
	c.parts.remove(parts)
	c.cfg.Balancer.OnLost(ctx, cl, parts)
}

// unasked lets the client take partitions over without asking brokers where to
// begin. Nothing is fetched before the worker has set an offset, so any will do;
// and an answer that comes late would compete with what was set.
func unasked(_ context.Context, offsets map[string]map[int32]kgo.Offset) (map[string]map[int32]kgo.Offset, error) {
	for _, ps := range offsets {
		for p, o := range ps {
			ps[p] = kgo.NewOffset().At(max(o.EpochOffset().Offset, 0))
		}
	}
	return offsets, nil
}

// Poll returns what was fetched, waiting until ctx ends. Rebalances are blocked
// from now on until AllowRebalance.
func (c *Client) Poll(ctx context.Context, maxRecords int) kgo.Fetches {
	return c.kgo.PollRecords(ctx, maxRecords)
}

// AllowRebalance lets a rebalance that waits go on. No transaction may be open.
func (c *Client) AllowRebalance() { c.kgo.AllowRebalance() }

// Resume sets where partitions are read from, and begins to fetch them. With its
// epoch, a position is looked after: the client says so when the log loses what is before it.
func (c *Client) Resume(at map[string]map[int32]kgo.EpochOffset) {
	parts := map[string][]int32{}
	for topic, ps := range at {
		for p := range ps {
			parts[topic] = append(parts[topic], p)
		}
	}
	c.kgo.SetOffsets(at)
	c.kgo.ResumeFetchPartitions(parts)
}

// Pause stops fetching partitions.
func (c *Client) Pause(parts map[string][]int32) { c.kgo.PauseFetchPartitions(parts) }

// GoOn fetches partitions again, from where they were paused.
func (c *Client) GoOn(parts map[string][]int32) { c.kgo.ResumeFetchPartitions(parts) }

// closePatience is how long a client may take to close.
const closePatience = 2 * time.Second

// Close closes the client. What was not committed is dropped. The client beneath waits for a join that is under way, though nobody needs
// its outcome any more: until all others have joined, or for 40 s if no answer comes.
func (c *Client) Close() {
	defer time.AfterFunc(closePatience, c.end).Stop()
	c.kgo.CloseAllowingRebalance()
	// It ends with a poll, which blocks rebalances, and does not wait for its second attempt to leave a group that was left
	// before: a goroutine that would wait for ever, and keep the client in memory.
	c.kgo.AllowRebalance()
}

// Transactional reports whether the client writes in transactions.
func (c *Client) Transactional() bool { return c.cfg.Transactional }

// Kgo is the client beneath, for administration.
func (c *Client) Kgo() *kgo.Client { return c.kgo }

// heartbeats notes when the group's coordinator last answered a heartbeat, and
// how many bytes it was sent to join.
type heartbeats struct {
	last, joined, synced atomic.Int64
	coordinator          atomic.Int32 // node ID

	// The hook cannot see error codes, so a response after a long gap may be the news that the member was removed.
	maxGap time.Duration
	lapsed atomic.Bool // there was such a gap, and Ask has not confirmed the membership since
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

// IsMember reports whether the group still takes this client for its member: nobody else has its tasks before a session
// timeout is over since the last sign of life that was answered.
func (c *Client) IsMember() bool {
	return time.Since(time.Unix(0, c.beat.last.Load())) < c.cfg.SessionTimeout
}

// Fresh reports whether the group has heard of this member within half the
// session timeout.
func (c *Client) Fresh() bool {
	return time.Since(time.Unix(0, c.beat.last.Load())) < c.beat.maxGap && !c.beat.lapsed.Load()
}

var _ interface {
	flow.Output
	End(*flow.Topic, int32) int64
} = (*Outputs)(nil)
