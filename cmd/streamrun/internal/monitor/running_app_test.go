package monitor_test

import (
	"io"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/cmd/streamrun/internal/explain"
	"github.com/weirstream/weir/cmd/streamrun/internal/monitor"
	"github.com/weirstream/weir/internal/storage/inventory"
	"github.com/weirstream/weir/internal/test/kit/apptest"
	"github.com/weirstream/weir/internal/test/kit/kafkatest"
	"github.com/weirstream/weir/internal/test/kit/tier"
	"github.com/weirstream/weir/stream"
)

// newService returns a world without a binary, in which partition 2 keeps the first window open.
func newService(t *testing.T) *world {
	tier.Integration(t, "waits for rebalances and measurements")
	t.Parallel()
	w := newWorld(t, kafkatest.Fake(t).ListenAddrs(), "hourly")
	w.byName = true
	w.send(w.payment(0, "bob", 1, 2*time.Hour), w.payment(1, "bob", 1, 2*time.Hour), w.payment(2, "ann", 7, 40*time.Minute))
	return w
}

func (w *world) awaitWhyText(text string, args ...string) (out string) {
	w.t.Helper()
	kafkatest.Eventually(w.t, timeout, func() (err error) {
		out, err = w.run(monitor.WhyCommand(), args...)
		return errUnless(err, out, text)
	})
	return out
}

func TestInstanceAnswersAsTheBinaryDoes(t *testing.T) {
	w := newService(t)
	_, err := w.run(monitor.WhyCommand())
	require.ErrorContains(t, err, "application not found")
	w.start("a", nil)
	require.Empty(t, w.awaitMeasuring(1).Warnings)
	w.awaitCommitted()
	byName := w.awaitWhyText("with the value 7", "hourly", "ann")
	require.Contains(t, byName, "partition quiet")
	w.byName = false
	require.Equal(t, w.awaitWhyText("with the value 7", "hourly", "ann"), byName)
}

func TestServiceWithoutQueryPort(t *testing.T) {
	w := newService(t)
	app, err := releases[w.release](w.app).Build(stream.Config{
		Brokers: w.addrs, StateDir: t.TempDir(), Workers: 1, Logger: slog.New(slog.DiscardHandler),
	})
	require.NoError(t, err)
	run := apptest.Start(t, app.Run)
	kafkatest.Eventually(t, timeout, app.Ready)
	out := w.awaitWhyText("Its slowest source is "+w.app+"-payments partition 2, which is at", "hourly", "ann")
	require.Contains(t, out, "set Config.Queries")
	require.Contains(t, out, "about the whole store")
	w.awaitTop(func(s explain.Summary) bool { return s.Running == 2*partitions && len(s.Warnings) == 1 })

	page := w.serveConsole("--savepoints", t.TempDir())
	require.Contains(t, string(fetch(t, page, "/api/live")), "outline")
	require.Contains(t, string(fetch(t, page, "/api/savepoints")), `"savepoints":[]`)

	mounted := httptest.NewServer(app.QueryHandler())
	defer mounted.Close()
	w.awaitWhyText("and not App.QueryHandler", "--at", mounted.Listener.Addr().String())

	run.Stop()
	w.start("a", nil)
	kafkatest.Eventually(t, timeout, func() error { return errUnless(nil, string(fetch(t, page, "/api/job")), "exactly_once") })
}

func TestStatelessServiceWithoutQueryPort(t *testing.T) {
	w := newService(t)
	top := stream.New(w.app)
	top.Stream(paymentsOf(w.app)).Map(Payment.cents).To(outputOf(w.app))
	app, err := top.Build(stream.Config{Brokers: w.addrs, Workers: 1, Logger: slog.New(slog.DiscardHandler)})
	require.NoError(t, err)
	run := apptest.Start(t, app.Run)
	w.awaitWhy("current")
	run.Stop()
	w.send(w.payment(0, "ann", 1, 0))
	w.awaitWhy("no_owner lagging")
}

func TestMixedReleases(t *testing.T) {
	w := newService(t)
	otherServer := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		http.Error(w, `{"code": "path", "error": "unknown path"}`, http.StatusNotFound)
	}))
	defer otherServer.Close()
	w.start("a", func(c *stream.Config) { c.QueriesAddress = otherServer.Listener.Addr().String() })
	w.awaitWhyText("check that queries-address names the port of Config.Queries")
	w.start("b", nil)
	w.release = "hourly-bounded"
	w.start("c", nil)
	require.Contains(t, w.awaitWhyText("different releases", "hourly", "ann"), "hourly ann ")
}

func TestDescriptionRespectsAuthenticationAndStoreAllowList(t *testing.T) {
	const token = "0123456789abcdef0123456789abcdef"
	w := newService(t)
	address := kafkatest.ReservedAddress(t)
	w.release = "two-stores"
	w.start("a", func(c *stream.Config) {
		c.Queries, c.QueriesSecurity.Tokens, c.QueriesStores = address, []string{token}, []string{"totals"}
	})
	w.awaitWhyText("WEIR_QUERIES_TOKEN")
	request := func(path, token string, want int) string {
		r, err := http.NewRequestWithContext(t.Context(), http.MethodGet, "http://"+address+path, nil)
		require.NoError(t, err)
		r.Header.Set("Authorization", "Bearer "+token)
		response, err := http.DefaultClient.Do(r)
		require.NoError(t, err)
		defer response.Body.Close()
		body, err := io.ReadAll(response.Body)
		require.NoError(t, err)
		require.Equal(t, want, response.StatusCode, "%s: %s", path, body)
		return string(body)
	}
	request("/job", "wrong", http.StatusUnauthorized)
	request("/locate?store=totals&key=ann", "wrong", http.StatusUnauthorized)
	request("/locate?store=totals", token, http.StatusBadRequest)
	request("/locate?store=payment-counts&key=ann", token, http.StatusNotFound)
	require.NotContains(t, request("/job", token, http.StatusOK), "payment-counts")

	file := filepath.Join(t.TempDir(), "token")
	require.NoError(t, os.WriteFile(file, []byte(token), 0o600))
	w.flags = []string{"--queries-token-file", file, "--queries-tls=false"}
	require.Contains(t, w.awaitWhyText("has the value 7", "totals", "ann"), "outside queries-stores")
	require.Nil(t, w.awaitMeasuring(1).StateSize)
}

func TestWhyExplainsJobThatDeploymentHasStopped(t *testing.T) {
	w := newService(t)
	w.start("a", nil)
	w.awaitMeasuring(1)
	log := inventory.Log{Topic: inventory.TopicOf(w.app), Options: []kgo.Opt{kgo.SeedBrokers(w.addrs...)}}
	inv, _, _, err := log.Read(t.Context())
	require.NoError(t, err)
	releases := inv.Releases
	store := func() {
		_, _, err := log.Update(t.Context(), func(inv *inventory.Inventory) (*inventory.Inventory, error) {
			next := *inv
			next.Releases = releases
			return &next, nil
		})
		require.NoError(t, err)
	}
	lease := inventory.Lease{Holder: "deployer", LeaseMs: inventory.MaxLease.Milliseconds()}
	releases.Deploying = &inventory.Deployment{ID: "first", Release: "next", Stop: true, Lease: lease, Step: "saving"}
	store()
	require.Contains(t, w.awaitWhy("deploying", "hourly").Findings[0].Text, "saving")
	releases.Complete()
	store()
	for _, w.byName = range []bool{false, true} {
		require.Contains(t, w.awaitWhyText("release not running", "hourly"), "rollback=first")
	}
	w.awaitTop(func(s explain.Summary) bool {
		return s.Running == 0 && strings.Contains(s.Health.Remedy, "rollback=first")
	})
}
