package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"regexp"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/cmd/streamrun/internal/explain"
	"github.com/weirstream/weir/internal/runtime/hooks"
	"github.com/weirstream/weir/internal/storage/inventory"
	"github.com/weirstream/weir/internal/test/kit/apptest"
	"github.com/weirstream/weir/internal/test/kit/kafkatest"
	"github.com/weirstream/weir/internal/test/kit/tier"
	"github.com/weirstream/weir/serde"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/streamtest"
)

const verdictTimeout = 3 * time.Minute

// An alerting job has default settings, and so no query port. It fails while it processes a record that names one of its parts.
type alerting struct {
	t       *testing.T
	addrs   []string
	app     *stream.App
	run     *apptest.Run
	console string
	isFixed atomic.Bool
	fixed   chan struct{}
}

func startAlerting(t *testing.T, stuckAfter time.Duration) *alerting {
	j := &alerting{t: t, addrs: kafkatest.Fake(t, kfake.SeedTopics(1, "in")).ListenAddrs(), fixed: make(chan struct{})}
	fail := func(part, value string) error {
		if value == part && !j.isFixed.Load() {
			return stream.Temporary(errors.New("secret outage"))
		}
		return nil
	}
	db := streamtest.NewDatabase[string, string]()
	db.Before = func(records []stream.Record[string, string]) error {
		return fail("sink", records[len(records)-1].Value)
	}
	top := stream.New("alerts")
	top.Stream(stream.NewTopic("in", serde.String, serde.String)).TryMap(func(value string) (string, error) {
		if value == "function" {
			<-j.fixed
		}
		return value, fail("service", value)
	}).Into("warehouse", db)
	var log apptest.Log
	log.ShowOnFailure(t)
	cfg := stream.Config{Brokers: j.addrs, Instance: "one", StateDir: t.TempDir(), Workers: 1, Logger: log.Logger()}
	hooks.Override(&cfg, hooks.Replacements{StuckAfter: stuckAfter})
	var err error
	j.app, err = top.Build(cfg)
	require.NoError(t, err)
	j.run = apptest.Start(t, j.app.Run)
	t.Cleanup(j.fix)
	j.send("first")
	kafkatest.Eventually(t, verdictTimeout, func() error {
		if len(db.Records()) == 0 {
			return errors.New("the first record has not reached the database")
		}
		return nil
	})

	var out apptest.Log
	apptest.Start(t, func(ctx context.Context) error {
		run(ctx, []string{"console", "alerts", "--brokers", j.addrs[0]}, &out, &out)
		return nil
	})
	out.Await(t, "Ctrl-C")
	j.console = regexp.MustCompile(`http://\S+`).FindString(out.String())
	return j
}

func (j *alerting) send(value string) {
	kafkatest.Produce(j.t, j.addrs, &kgo.Record{Topic: "in", Key: []byte("key"), Value: []byte(value)})
}

func (j *alerting) fix() {
	if !j.isFixed.Swap(true) {
		close(j.fixed)
	}
}

func (j *alerting) stop() {
	j.app.Leave()
	j.run.Stop()
}

func (j *alerting) changeInventory(change func(*inventory.Control)) {
	log := inventory.Log{Topic: inventory.TopicOf("alerts"), Options: []kgo.Opt{kgo.SeedBrokers(j.addrs...)}}
	_, _, err := log.Update(j.t.Context(), func(inv *inventory.Inventory) (*inventory.Inventory, error) {
		next := inv.Clone()
		change(&next.Control)
		return next, nil
	})
	require.NoError(j.t, err)
}

func (j *alerting) consoleVerdict() (explain.Finding, error) {
	response, err := http.Get(j.console + "/api/live")
	if err != nil {
		return explain.Finding{}, err
	}
	defer response.Body.Close()
	var live struct{ Top explain.Summary }
	err = json.NewDecoder(response.Body).Decode(&live)
	return live.Top.Health, err
}

// awaitVerdict waits until all views agree on a verdict with the given cause. It returns that, and the status of /readyz with its text.
func (j *alerting) awaitVerdict(cause explain.Cause) (verdict explain.Finding, readiness int, text string) {
	j.t.Helper()
	kafkatest.Eventually(j.t, verdictTimeout, func() (err error) {
		if verdict, err = j.consoleVerdict(); err != nil || verdict.Cause != cause {
			return fmt.Errorf("the console says %+v: %v", verdict, err)
		}
		words := func(text string) string { return strings.Join(strings.Fields(text), " ") }
		for _, command := range [][]string{{"status"}, {"lag"}, {"why"}, {"top", "--interval", "1ms"}} {
			var out strings.Builder
			code := run(j.t.Context(), append(command, "alerts", "--brokers", j.addrs[0]), &out, &out)
			fails := command[0] == "status" && cause != explain.Healthy && cause != explain.Paused
			if !strings.Contains(words(out.String()), words(verdict.Lines(""))) || (code != 0) != fails ||
				cause != explain.Healthy && strings.Contains(out.String(), "keeps up") {
				return fmt.Errorf("the console says %+v, but %s exits with %d after:\n%s", verdict, command[0], code, &out)
			}
		}
		probe := httptest.NewRecorder()
		j.app.Handler(prometheus.NewRegistry()).ServeHTTP(probe, httptest.NewRequest(http.MethodGet, "/readyz", nil))
		body, _ := io.ReadAll(probe.Body)
		readiness, text = probe.Code, strings.TrimSpace(string(body))
		if cause == explain.Failing && !strings.Contains(verdict.Text, text) || cause == explain.Healthy && readiness != http.StatusOK {
			return fmt.Errorf("the console says %+v, but /readyz says %s", verdict, text)
		}
		return nil
	})
	return verdict, readiness, text
}

func TestAllViewsGiveTheSameVerdict(t *testing.T) {
	tier.Integration(t, "waits until instances report their failures")
	t.Parallel()
	send := func(value string) func(*alerting) { return func(j *alerting) { j.send(value) } }
	stopAnd := func(change func(*inventory.Control)) func(*alerting) {
		return func(j *alerting) { j.stop(); j.changeInventory(change) }
	}
	deployment := func(c *inventory.Control) {
		c.Deploying = &inventory.Deployment{ID: "7", Release: "next", Stop: true, Step: "saving"}
	}
	for name, c := range map[string]struct {
		cause      explain.Cause
		text       string
		isReady    bool
		stuckAfter time.Duration
		make, fix  func(*alerting)
	}{
		"sink is down":    {cause: explain.Failing, text: "sink warehouse", make: send("sink"), fix: (*alerting).fix},
		"service is down": {cause: explain.Failing, text: "task 0_0 to recover", make: send("service"), fix: (*alerting).fix},
		"function blocks": {
			cause: explain.Failing, text: "no progress", stuckAfter: 4 * time.Second, make: send("function"), fix: (*alerting).fix,
		},
		"paused": {
			cause: explain.Paused, text: "paused since", isReady: true,
			make: func(j *alerting) { require.NoError(j.t, j.app.Pause(j.t.Context())) },
			fix:  func(j *alerting) { require.NoError(j.t, j.app.Resume(j.t.Context())) },
		},
		"stopped": {cause: explain.NoOwner, text: "No instance is running", make: (*alerting).stop},
		"offsets are lost": {cause: explain.OffsetsLost, text: "no committed offsets", make: func(j *alerting) {
			j.stop()
			_, err := kadm.NewClient(kafkatest.NewClient(j.t, j.addrs)).DeleteGroup(j.t.Context(), "alerts")
			require.NoError(j.t, err)
		}},
		"restore is incomplete": {cause: explain.RestoreIncomplete, text: "/backups/first", make: stopAnd(func(c *inventory.Control) {
			c.Restoring = &inventory.Restore{Savepoint: "first", Location: "/backups/first"}
		})},
		"deployment is incomplete": {cause: explain.Deploying, text: "saving", make: stopAnd(deployment)},
		"release has not started": {cause: explain.ReleaseNotRunning, text: "release next", make: stopAnd(func(c *inventory.Control) {
			deployment(c)
			c.Complete()
		})},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			j := startAlerting(t, c.stuckAfter)
			j.awaitVerdict(explain.Healthy)
			c.make(j)
			verdict, readiness, text := j.awaitVerdict(c.cause)
			require.Contains(t, verdict.Text, c.text)
			require.NotEmpty(t, verdict.Remedy)
			require.NotContains(t, verdict.Text, "secret", "anyone who may describe the group can read it")
			require.Equal(t, c.isReady, readiness == http.StatusOK, text)
			if c.fix != nil {
				c.fix(j)
				j.awaitVerdict(explain.Healthy)
			}
		})
	}
}
