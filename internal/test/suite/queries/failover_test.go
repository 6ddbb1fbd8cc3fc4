package queries

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"math/rand/v2"
	"net/http"
	"net/url"
	"os"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/internal/job/inspect"
	"github.com/weirstream/weir/internal/runtime/queryservice/route"
	"github.com/weirstream/weir/internal/sys/sleep"
	"github.com/weirstream/weir/internal/test/kit/childapp"
	"github.com/weirstream/weir/internal/test/kit/kafkatest"
	"github.com/weirstream/weir/internal/test/kit/tier"
	"github.com/weirstream/weir/serde"
	"github.com/weirstream/weir/stream"
)

// TestMain also serves as the entry point of the app's child processes.
func TestMain(m *testing.M) {
	if childapp.IsChild() {
		os.Exit(childapp.Run(func(_ childapp.Config, cfg *stream.Config) (*stream.Topology, error) {
			cfg.Queries = "127.0.0.1:0"
			return latest(), nil
		}))
	}
	os.Exit(m.Run())
}

const partitions = 6

var in, out = stream.NewTopic("asked-in", serde.String, serde.Int64), stream.NewTopic("asked-out", serde.String, serde.Int64)

// latest stores the latest value of each key and emits the changes at each commit.
func latest() *stream.Topology {
	top := stream.New("asked")
	top.Stream(in).ToTable("latest").Updates().To(out)
	return top
}

// A loadDriver produces input, sends interactive queries and validates the results.
type loadDriver struct {
	*ledger
	t         *testing.T
	addrs     []string
	keys      []string
	admin     *kadm.Client
	web       http.Client
	endpoints atomic.Pointer[[]string] // query addresses from the group metadata

	mu          sync.Mutex
	violations  []error
	latencies   []time.Duration // of successful queries
	errorCounts map[string]int  // by HTTP status and error code
}

// TestQueriesDuringFailover queries constantly changing rows on three instances while one is killed, one is added and
// the killed one restarts. Every result must be within the staleness bound, every failure must be "503 moving", and all
// keys must become available again.
func TestQueriesDuringFailover(t *testing.T) {
	b := kafkatest.Shared(t)
	perSecond, steady := 300, 2*time.Second
	if tier.Thorough() {
		perSecond, steady = 1000, 20*time.Second
	}
	for _, topic := range []string{in.Name, out.Name} {
		kafkatest.CreateTopic(t, b.Addrs(), topic, partitions, nil)
	}
	c := newLoadDriver(t, b.Addrs(), 60)
	dir := t.TempDir()
	instances := childapp.NewInstances(4, dir)
	t.Cleanup(func() {
		for _, i := range instances.Living() {
			i.Kill()
		}
	})
	start := func(i *childapp.Instance) {
		require.NoError(t, i.Start(dir, childapp.Config{
			Brokers: b.Addr(), Workers: 1, Commit: 100 * time.Millisecond, Session: 6 * time.Second, Standbys: 1,
		}, func(time.Time, childapp.EventKind, string, string) {}))
	}
	settled := func() {
		kafkatest.Eventually(t, 2*time.Minute, func() error {
			c.discover()
			if at := c.endpoints.Load(); !instances.Settled(partitions) || len(*at) != len(instances.Living()) {
				return fmt.Errorf("%d instances live, the group has %v", len(instances.Living()), *at)
			}
			return c.checkAllKeys()
		})
	}
	ctx, stop := context.WithCancel(t.Context())
	var working sync.WaitGroup
	defer working.Wait()
	defer stop()
	working.Go(func() { c.write(ctx) })
	working.Go(func() { c.read(ctx) })
	for _, i := range instances[:3] {
		start(i)
	}
	settled()
	const clients = 16
	for n := range clients {
		stale := time.Duration(0)
		if n%4 == 0 {
			stale = 10 * time.Second
		}
		random := tier.Random(t)
		working.Go(func() { c.queryLoop(ctx, random, time.Second*clients/time.Duration(perSecond), stale) })
	}
	for what, do := range []func(){func() {}, func() { instances[0].Kill() }, func() { start(instances[3]) }, func() { start(instances[0]) }} {
		do()
		settled()
		require.NoError(t, sleep.For(ctx, steady))
		c.report([]string{"three instances", "one killed", "one added", "the killed one started again"}[what])
	}
	stop()
	working.Wait()
	require.NoError(t, errors.Join(c.violations...))
	require.Len(t, instances.Living(), len(instances), "no instance may exit unexpectedly")
}

func newLoadDriver(t *testing.T, addrs []string, keys int) *loadDriver {
	c := &loadDriver{t: t, addrs: addrs, admin: kadm.NewClient(kafkatest.NewClient(t, addrs)), errorCounts: map[string]int{}}
	for i := range keys {
		c.keys = append(c.keys, fmt.Sprintf("key/%d %%", i))
	}
	c.ledger = newLedger(c.keys)
	c.web = http.Client{Timeout: 10 * time.Second, Transport: &http.Transport{MaxIdleConnsPerHost: 32}}
	c.endpoints.Store(&[]string{})
	return c
}

// discover reads the instances' addresses from the group metadata, as streamrun does.
func (c *loadDriver) discover() {
	ctx, cancel := context.WithTimeout(c.t.Context(), 10*time.Second)
	defer cancel()
	described, err := inspect.Group(ctx, c.admin, "asked")
	if group := route.GroupOf(described); err == nil && group != nil {
		var at []string
		for _, m := range group.Members() {
			at = append(at, m.Address)
		}
		c.endpoints.Store(&at)
	}
}

// write updates the keys in round-robin order.
func (c *loadDriver) write(ctx context.Context) {
	cl := kafkatest.NewClient(c.t, c.addrs)
	for i := 0; sleep.For(ctx, 3*time.Millisecond) == nil; i++ {
		key := c.keys[i%len(c.keys)]
		value, err := serde.Int64.Append(nil, c.ledger.write(key))
		if err != nil {
			c.recordViolation(err)
		}
		cl.Produce(context.WithoutCancel(ctx), &kgo.Record{Topic: in.Name, Key: []byte(key), Value: value}, nil)
	}
}

// read records committed output in the ledger.
func (c *loadDriver) read(ctx context.Context) {
	cl := kafkatest.NewClient(c.t, c.addrs, kgo.ConsumeTopics(out.Name), kgo.FetchIsolationLevel(kgo.ReadCommitted()))
	for ctx.Err() == nil {
		cl.PollFetches(ctx).EachRecord(func(r *kgo.Record) {
			value, err := serde.Int64.Decode(r.Value)
			if err != nil {
				c.recordViolation(err)
			}
			c.commit(string(r.Key), value)
		})
	}
}

func (c *loadDriver) recordViolation(err error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.violations = append(c.violations, err)
}

// get queries one instance for a key.
func (c *loadDriver) get(at, key string, stale time.Duration) (value int64, errorCode string, err error) {
	resp, err := c.web.Get("http://" + at + "/stores/latest/row?key=" + url.QueryEscape(key) + "&stale=" + stale.String())
	if err != nil {
		return 0, "", err
	}
	defer resp.Body.Close()
	var got struct {
		Value       int64
		Code, Error string
	}
	if err := json.NewDecoder(resp.Body).Decode(&got); err != nil {
		return 0, "", err
	}
	if resp.StatusCode != http.StatusOK {
		return 0, fmt.Sprint(resp.StatusCode, " ", got.Code), errors.New(got.Error)
	}
	return got.Value, "", nil
}

// getAnywhere tries instances in random order until one responds. A killed instance stays listed until its session
// expires.
func (c *loadDriver) getAnywhere(random *rand.Rand, key string, stale time.Duration) (value int64, errorCode string, err error) {
	at := *c.endpoints.Load()
	for _, i := range random.Perm(len(at)) {
		if value, errorCode, err = c.get(at[i], key, stale); err == nil || errorCode != "" {
			break
		}
	}
	return value, errorCode, err
}

// queryLoop queries random keys at a fixed rate.
func (c *loadDriver) queryLoop(ctx context.Context, random *rand.Rand, every, stale time.Duration) {
	for next := time.Now(); ctx.Err() == nil; next = next.Add(every) {
		if sleep.For(ctx, time.Until(next)) != nil {
			return
		}
		key := c.keys[random.IntN(len(c.keys))]
		q := c.ledger.beginQuery(key, stale)
		value, errorCode, err := c.getAnywhere(random, key, stale)
		took := time.Since(q.sent)
		if err == nil {
			if err := c.checkResult(q, value, stale); err != nil {
				c.recordViolation(err)
			}
		}
		c.mu.Lock()
		switch {
		case err == nil:
			c.latencies = append(c.latencies, took)
		case errorCode != "503 moving":
			c.violations = append(c.violations, fmt.Errorf("%s: %w", errorCode, err))
		default:
			c.errorCounts[errorCode]++
		}
		c.mu.Unlock()
		if took > 5*time.Second {
			c.recordViolation(fmt.Errorf("%s took %v: %w", key, took, err))
		}
	}
}

// checkAllKeys queries every key, rotating through the instances, and fails on a missing or invalid value.
func (c *loadDriver) checkAllKeys() error {
	at := *c.endpoints.Load()
	for i, key := range c.keys {
		q := c.ledger.beginQuery(key, 0)
		value, _, err := c.get(at[i%len(at)], key, 0)
		if err == nil {
			err = c.checkResult(q, value, 0)
		}
		if err != nil || value == 0 {
			return fmt.Errorf("%s of %s is %d: %w", key, at[i%len(at)], value, err)
		}
	}
	return nil
}

// report logs the latencies and errors since the previous report.
func (c *loadDriver) report(when string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	slices.Sort(c.latencies)
	at := func(share float64) time.Duration {
		return c.latencies[int(share*float64(len(c.latencies)-1))].Round(10 * time.Microsecond)
	}
	require.NotEmpty(c.t, c.latencies)
	c.t.Logf("%s: %d results, p50 %v, p99 %v, max %v; errors: %v", when, len(c.latencies), at(.5), at(.99), at(1), c.errorCounts)
	c.latencies, c.errorCounts = nil, map[string]int{}
}
