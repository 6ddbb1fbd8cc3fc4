package queries

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/internal/runtime/hooks"
	"github.com/weirstream/weir/internal/storage/inventory"
	"github.com/weirstream/weir/internal/test/kit/apptest"
	"github.com/weirstream/weir/internal/test/kit/kafkatest"
	"github.com/weirstream/weir/serde"
	"github.com/weirstream/weir/stream"
)

// A host is a service that embeds the job. It keeps its registry across runs.
type host struct {
	t        *testing.T
	cfg      stream.Config
	registry *prometheus.Registry
	output   string // distinguishes releases
	process  func(string) (string, error)
	app      *stream.App
}

func newCluster(t *testing.T) []string {
	t.Parallel()
	brokers := kafkatest.Fake(t).ListenAddrs()
	for _, topic := range []string{"orders", "counts", "new-counts"} {
		kafkatest.CreateTopic(t, brokers, topic, 1, nil)
	}
	return brokers
}

func accept(order string) (string, error) { return order, nil }

func newHost(t *testing.T, brokers []string, instance string) *host {
	h := &host{t: t, registry: prometheus.NewRegistry(), output: "counts", process: accept}
	h.cfg = stream.Config{
		Brokers: brokers, Instance: instance, StateDir: t.TempDir(), Workers: 1, Metrics: h.registry, Logger: slog.New(slog.DiscardHandler),
	}
	hooks.Override(&h.cfg, hooks.Replacements{WatchEvery: 100 * time.Millisecond, StuckAfter: time.Second})
	return h
}

func (h *host) start() *apptest.Run {
	top := stream.New("shop")
	top.Stream(stream.NewTopic("orders", serde.String, serde.String)).TryMap(h.process).GroupByKey().Count("counts").Updates().
		To(stream.NewTopic(h.output, serde.String, serde.Int64))
	var err error
	h.app, err = top.Build(h.cfg)
	require.NoError(h.t, err)
	h.app.Leave()
	return apptest.Start(h.t, h.app.Run)
}

func (h *host) send(orders int) {
	for range orders {
		kafkatest.Produce(h.t, h.cfg.Brokers, &kgo.Record{Topic: "orders", Key: []byte("ann"), Value: []byte("tea")})
	}
}

func (h *host) scrape() string {
	response := httptest.NewRecorder()
	h.app.Handler(h.registry).ServeHTTP(response, httptest.NewRequest(http.MethodGet, "/metrics", nil))
	require.Equal(h.t, http.StatusOK, response.Code)
	return response.Body.String()
}

var (
	compared    = regexp.MustCompile(`(?m)^weir_(commits_total|lag_records|run_failures_total|tasks)\{.*\n`)
	commitCount = regexp.MustCompile(`(weir_commits_total\S+) \d+`) // depends on timing
)

// awaitState waits until the host exports the series in a file of testdata.
func (h *host) awaitState(name string) {
	h.t.Helper()
	want, err := os.ReadFile("testdata/" + name + ".txt")
	require.NoError(h.t, err)
	kafkatest.Eventually(h.t, time.Minute, func() error {
		if got := commitCount.ReplaceAllString(strings.Join(compared.FindAllString(h.scrape(), -1), ""), "$1 0"); got != string(want) {
			return fmt.Errorf("the state is not %s:\n%s", name, got)
		}
		return nil
	})
}

func (h *host) awaitSeries(pattern string) {
	h.t.Helper()
	kafkatest.Eventually(h.t, time.Minute, func() error {
		if got := h.scrape(); !regexp.MustCompile(pattern).MatchString(got) {
			return fmt.Errorf("no %s in:\n%s", pattern, got)
		}
		return nil
	})
}

// control changes the inventory as a deployment does. change is repeated until it has no effect.
func (h *host) control(change func(*inventory.Control)) {
	log := inventory.Log{Topic: inventory.TopicOf("shop"), Options: []kgo.Opt{kgo.SeedBrokers(h.cfg.Brokers...)}}
	_, _, err := log.Update(h.t.Context(), func(inv *inventory.Inventory) (*inventory.Inventory, error) {
		next := *inv
		change(&next.Control)
		return &next, nil
	})
	require.NoError(h.t, err)
}

// stoppedHost returns a host that a deployment has stopped, with three orders waiting.
func stoppedHost(t *testing.T) *host {
	h := newHost(t, newCluster(t), "a")
	h.send(1)
	h.start()
	h.awaitSeries(`weir_records_in_total\S+ 1\n`)
	h.awaitState("running")
	h.control(func(c *inventory.Control) {
		lease := inventory.Lease{Holder: "deployer", LeaseMs: inventory.MaxLease.Milliseconds()}
		c.Deploying = &inventory.Deployment{ID: "first", Release: "next", Stop: true, Lease: lease}
	})
	h.awaitState("stopped-without-lag")
	h.send(3)
	h.awaitState("stopped")
	require.NotContains(t, h.scrape(), "weir_cache_bytes")
	return h
}

func TestReplacedInstanceReportsLagUntilItsSuccessorRuns(t *testing.T) {
	old := stoppedHost(t)
	old.control(func(c *inventory.Control) {
		if c.Deploying != nil {
			c.Complete()
		}
	})
	restarted := newHost(t, old.cfg.Brokers, "c")
	restarted.start()
	restarted.awaitState("restarted")
	old.awaitState("stopped")
	require.NoError(t, old.app.Ready(), "an unready pod can block the rollout")

	next := newHost(t, old.cfg.Brokers, "b")
	next.output = "new-counts"
	next.start()
	next.awaitState("successor")
	old.awaitState("superseded")
}

func TestGaugesFollowInterruptedDeployment(t *testing.T) {
	h := stoppedHost(t)
	h.control(func(c *inventory.Control) {
		c.Restoring = &inventory.Restore{Savepoint: "backup"}
		c.Revoke()
	})
	require.Eventually(t, func() bool { return h.app.Ready() != nil }, time.Minute, 10*time.Millisecond)
	h.awaitState("stopped")
	h.control(func(c *inventory.Control) { c.Restoring, c.Deploying = nil, nil })
	h.awaitState("running")
}

func TestSpareInstanceReportsNoLag(t *testing.T) {
	brokers := newCluster(t)
	first, spare := newHost(t, brokers, "a"), newHost(t, brokers, "b")
	first.start()
	first.awaitState("running")
	spare.start()
	kafkatest.Eventually(t, time.Minute, spare.app.Ready)
	spare.awaitState("spare")
	first.awaitState("running")
}

func TestInstanceWithoutBrokersIsVisible(t *testing.T) {
	h := newHost(t, newCluster(t), "a")
	h.cfg.Client = []kgo.Opt{kgo.Dialer(func(ctx context.Context, _, _ string) (net.Conn, error) {
		<-ctx.Done()
		return nil, ctx.Err()
	})}
	run := h.start()
	h.awaitState("starting")
	run.Stop()
	require.Empty(t, h.scrape(), "a requested stop is no failure")
}

func TestHostRetriesWithSameRegistry(t *testing.T) {
	h := newHost(t, newCluster(t), "a")
	h.send(1)
	h.cfg.StateDir = "outages_test.go" // fails before the instance has an ID or metrics
	require.ErrorContains(t, h.start().Wait(), "not a directory")
	h.cfg.StateDir, h.process = t.TempDir(), func(string) (string, error) { return "", errors.New("out of tea") }
	require.ErrorContains(t, h.start().Wait(), "out of tea")
	h.awaitState("failed")
	h.process = accept
	h.start()
	h.awaitSeries(`weir_records_in_total\S+ 1\n`)
	h.awaitSeries(`weir_state_disk_bytes\{`)
	h.awaitSeries(`weir_state_disk_free_bytes\S+ [1-9]`)
	h.awaitSeries(`weir_state_copies_not_ready\S+ 0\n`)
	h.awaitState("retried")
}

func TestBlockedFunctionShowsAsStall(t *testing.T) {
	h := newHost(t, newCluster(t), "a")
	blocked, unblock := context.WithCancel(t.Context())
	defer unblock()
	h.process = func(order string) (string, error) {
		<-blocked.Done()
		return order, nil
	}
	h.send(1)
	h.start()
	h.awaitSeries(`weir_worker_stalled_seconds\S+ [1-9]`)
	unblock()
	h.awaitSeries(`weir_worker_stalled_seconds\S+ 0\n`)
}
