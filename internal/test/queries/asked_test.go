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
	"github.com/weirstream/weir/internal/test/chaos/process"
	"github.com/weirstream/weir/internal/test/kafkatest"
	"github.com/weirstream/weir/serde"
	"github.com/weirstream/weir/stream"
)

// An instance of the app is this program again.
func TestMain(m *testing.M) {
	if process.IsChild() {
		os.Exit(process.Run(func(_ process.Config, cfg *stream.Config) (*stream.Topology, error) {
			cfg.Queries = "127.0.0.1:0"
			return latest(), nil
		}))
	}
	os.Exit(m.Run())
}

const partitions = 6

var in, out = stream.NewTopic("asked-in", serde.String, serde.Int64), stream.NewTopic("asked-out", serde.String, serde.Int64)

// latest keeps the latest value of each key, and says at each commit which have changed.
func latest() *stream.Topology {
	top := stream.New("asked")
	top.Stream(in).ToTable("latest").Updates().To(out)
	return top
}

// A crowd asks an app, and writes what it is about.
type crowd struct {
	*ledger
	t     *testing.T
	addrs []string
	keys  []string
	admin *kadm.Client
	web   http.Client
	at    atomic.Pointer[[]string] // the instances' addresses, as the group has them

	mu      sync.Mutex
	wrong   []error
	took    []time.Duration // of answers
	refused map[string]int  // answers that were errors, by what was said
}

// TestAskedAllTheTime asks three instances for rows that change all the time, while one is killed, another added, and the killed one
// started again: each answer is right for some moment within the bound, each question that has none gets an error that says so, and
// in the end all are answered.
func TestAskedAllTheTime(t *testing.T) {
	b := kafkatest.Shared(t)
	perSecond, steady := 300, 2*time.Second
	if kafkatest.Thorough {
		perSecond, steady = 1000, 20*time.Second
	}
	for _, topic := range []string{in.Name, out.Name} {
		kafkatest.CreateTopic(t, b.Addrs(), topic, partitions, nil)
	}
	c := newCrowd(t, b.Addrs(), 60)
	dir := t.TempDir()
	instances := process.NewInstances(4, dir)
	t.Cleanup(func() {
		for _, i := range instances.Living() {
			i.Kill()
		}
	})
	start := func(i *process.Instance) {
		require.NoError(t, i.Start(dir, process.Config{
			Brokers: b.Addr(), Workers: 1, Commit: 100 * time.Millisecond, Session: 6 * time.Second, Standbys: 1,
		}, func(time.Time, process.Happening, string, string) {}))
	}
	settled := func() {
		kafkatest.Eventually(t, 2*time.Minute, func() error {
			c.look()
			if at := c.at.Load(); !instances.Settled(partitions) || len(*at) != len(instances.Living()) {
				return fmt.Errorf("%d instances live, the group has %v", len(instances.Living()), *at)
			}
			return c.all()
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
	const askers = 16
	for n := range askers {
		stale := time.Duration(0)
		if n%4 == 0 {
			stale = 10 * time.Second
		}
		working.Go(func() { c.ask(ctx, time.Second*askers/time.Duration(perSecond), stale) })
	}
	for what, do := range []func(){func() {}, func() { instances[0].Kill() }, func() { start(instances[3]) }, func() { start(instances[0]) }} {
		do()
		settled()
		require.NoError(t, sleep.For(ctx, steady))
		c.report([]string{"three instances", "one killed", "one added", "the killed one started again"}[what])
	}
	stop()
	working.Wait()
	require.NoError(t, errors.Join(c.wrong...))
	require.Len(t, instances.Living(), len(instances), "none has ended by itself")
}

func newCrowd(t *testing.T, addrs []string, keys int) *crowd {
	c := &crowd{t: t, addrs: addrs, admin: kadm.NewClient(kafkatest.NewClient(t, addrs)), refused: map[string]int{}}
	for i := range keys {
		c.keys = append(c.keys, fmt.Sprintf("key/%d %%", i))
	}
	c.ledger = newLedger(c.keys)
	c.web = http.Client{Timeout: 10 * time.Second, Transport: &http.Transport{MaxIdleConnsPerHost: 32}}
	c.at.Store(&[]string{})
	return c
}

// look finds the instances as streamrun does.
func (c *crowd) look() {
	ctx, cancel := context.WithTimeout(c.t.Context(), 10*time.Second)
	defer cancel()
	described, err := inspect.Group(ctx, c.admin, "asked")
	if group := route.GroupOf(described); err == nil && group != nil {
		var at []string
		for _, m := range group.Members() {
			at = append(at, m.Address)
		}
		c.at.Store(&at)
	}
}

// write changes one key after the other.
func (c *crowd) write(ctx context.Context) {
	cl := kafkatest.NewClient(c.t, c.addrs)
	for i := 0; sleep.For(ctx, 3*time.Millisecond) == nil; i++ {
		key := c.keys[i%len(c.keys)]
		value, err := serde.Int64.Append(nil, c.ledger.write(key))
		if err != nil {
			c.note(err)
		}
		cl.Produce(context.WithoutCancel(ctx), &kgo.Record{Topic: in.Name, Key: []byte(key), Value: value}, nil)
	}
}

// read notes what is committed.
func (c *crowd) read(ctx context.Context) {
	cl := kafkatest.NewClient(c.t, c.addrs, kgo.ConsumeTopics(out.Name), kgo.FetchIsolationLevel(kgo.ReadCommitted()))
	for ctx.Err() == nil {
		cl.PollFetches(ctx).EachRecord(func(r *kgo.Record) {
			value, err := serde.Int64.Decode(r.Value)
			if err != nil {
				c.note(err)
			}
			c.commit(string(r.Key), value)
		})
	}
}

func (c *crowd) note(err error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.wrong = append(c.wrong, err)
}

// get asks an instance for a key.
func (c *crowd) get(at, key string, stale time.Duration) (value int64, refusal string, err error) {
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

// getAnywhere asks one instance after the other until it is connected to one: the brokers name one that was killed for a while.
func (c *crowd) getAnywhere(key string, stale time.Duration) (value int64, refusal string, err error) {
	at := *c.at.Load()
	for _, i := range rand.Perm(len(at)) {
		if value, refusal, err = c.get(at[i], key, stale); err == nil || refusal != "" {
			break
		}
	}
	return value, refusal, err
}

// ask asks again and again.
func (c *crowd) ask(ctx context.Context, every, stale time.Duration) {
	for next := time.Now(); ctx.Err() == nil; next = next.Add(every) {
		if sleep.For(ctx, time.Until(next)) != nil {
			return
		}
		key := c.keys[rand.IntN(len(c.keys))]
		q := c.ledger.ask(key, stale)
		value, refusal, err := c.getAnywhere(key, stale)
		took := time.Since(q.asked)
		if err == nil {
			if err := c.answer(q, value, stale); err != nil {
				c.note(err)
			}
		}
		c.mu.Lock()
		switch {
		case err == nil:
			c.took = append(c.took, took)
		case refusal != "503 moving":
			c.wrong = append(c.wrong, fmt.Errorf("%s: %w", refusal, err))
		default:
			c.refused[refusal]++
		}
		c.mu.Unlock()
		if took > 5*time.Second {
			c.note(fmt.Errorf("%s took %v: %w", key, took, err))
		}
	}
}

// all asks for each key, one instance after the other, and returns an error unless it has what was committed.
func (c *crowd) all() error {
	at := *c.at.Load()
	for i, key := range c.keys {
		q := c.ledger.ask(key, 0)
		value, _, err := c.get(at[i%len(at)], key, 0)
		if err == nil {
			err = c.answer(q, value, 0)
		}
		if err != nil || value == 0 {
			return fmt.Errorf("%s of %s is %d: %w", key, at[i%len(at)], value, err)
		}
	}
	return nil
}

// report says how questions ended since the last report.
func (c *crowd) report(when string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	slices.Sort(c.took)
	at := func(share float64) time.Duration {
		return c.took[int(share*float64(len(c.took)-1))].Round(10 * time.Microsecond)
	}
	require.NotEmpty(c.t, c.took)
	c.t.Logf("%s: %d answers, p50 %v, p99 %v, longest %v; errors: %v", when, len(c.took), at(.5), at(.99), at(1), c.refused)
	c.took, c.refused = nil, map[string]int{}
}
