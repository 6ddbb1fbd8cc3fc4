package embedding

import (
	"os/exec"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/internal/job/describe"
	"github.com/weirstream/weir/internal/test/kit/kafkatest"
	"github.com/weirstream/weir/internal/test/kit/shop"
	"github.com/weirstream/weir/internal/test/kit/streamruntest"
)

// The flags that select the releases of examples/service.
const (
	first = "-products=false"
	next  = "-products"
)

// An instance keeps its directory and addresses when it restarts.
type instance struct {
	*streamruntest.Process
	t                        *testing.T
	dir, api, admin, queries string
}

func newInstance(t *testing.T) *instance {
	return &instance{
		t: t, dir: t.TempDir(), api: kafkatest.ReservedAddress(t), admin: kafkatest.ReservedAddress(t), queries: kafkatest.ReservedAddress(t),
	}
}

func serviceBinary(t *testing.T) string {
	path, err := streamruntest.Service()
	require.NoError(t, err)
	return path
}

func (i *instance) launch(release string, env ...string) {
	env = append(env, "WEIR_STATE_DIR="+i.dir, "WEIR_QUERIES="+i.queries, "WEIR_WORKERS=1")
	args := append(env, serviceBinary(i.t), "-listen", i.api, "-admin", i.admin, release)
	i.Process = streamruntest.Launch(i.t, exec.Command("env", args...))
}

func (i *instance) restart(release string, env ...string) {
	i.t.Helper()
	if i.Process != nil {
		require.NoError(i.t, i.Stop(i.t, syscall.SIGTERM))
	}
	i.launch(release, env...)
	i.Eventually(i.t, func() error { return shop.Probe(i.admin, "/readyz") })
}

func TestOneBinaryIsPlannedSavedBackfilledAndRolledBack(t *testing.T) {
	addrs, binary, backups := []string{kafkatest.Start(t).Addr()}, serviceBinary(t), t.TempDir() // the example has fixed topic names
	t.Setenv("WEIR_BROKERS", addrs[0])
	for _, topic := range []string{"orders", "accepted-orders", "failed-orders"} {
		kafkatest.CreateTopic(t, addrs, topic, 3, nil)
	}
	a, b := newInstance(t), newInstance(t)
	c := newCustomers(t, a.api, b.api)
	a.restart(first)
	c.during(func() { b.restart(first) })
	c.requireShops(b.api)
	require.ErrorContains(t, call(a.api+"/shops/shop-0/totals?after=7-0", "", nil), "400 Bad Request", "there is no such partition")

	c.during(func() {
		streamrun(t, 0, "plan", binary)
		plan, _ := streamrun(t, 5, "plan", binary, "--", next)
		require.Contains(t, plan, "needs backfill")
		location, _ := streamrun(t, 0, "savepoint", "take", binary, backups)
		streamrun(t, 0, "savepoint", "verify", strings.TrimSpace(location))
		checks, _ := streamrun(t, 0, "doctor", binary)
		require.Regexp(t, `protocol +ok +exactly-once`, checks)

		undeployed := newInstance(t)
		undeployed.launch(next)
		require.Error(t, undeployed.Wait(t))
		require.Equal(t, describe.ExitConfig, undeployed.Cmd.ProcessState.ExitCode())
	})
	c.requireShops(a.api)

	c.during(func() { b.restart(next, "WEIR_DEPLOY="+backups) })
	c.requireProducts(b.api)
	c.requireShops(a.api) // the replaced instance is ready, so it must answer
	id := b.AwaitOutput(t, &b.Err, `--rollback ([\w-]+)`)

	c.during(func() {
		b.restart(first, "WEIR_DEPLOY="+backups, "WEIR_ROLLBACK="+id)
		a.AwaitOutput(t, &a.Err, `(?s)starting the stream processing again.*"msg":"running"`)
		require.NoError(t, b.Stop(t, syscall.SIGTERM))
	})
	c.requireShops(a.api)
	require.NoError(t, a.Stop(t, syscall.SIGTERM))

	seen := map[string]bool{}
	for _, r := range slices.Concat(kafkatest.ReadAll(t, addrs, "accepted-orders", kgo.ReadCommitted())...) {
		require.False(t, seen[string(r.Value)], "%s is repeated", r.Value)
		seen[string(r.Value)] = true
	}
	require.Len(t, seen, int(c.placed.Load()))
	t.Logf("%d orders in %d requests", len(seen), c.requests)
}

func TestServiceRunsOnTheEmbeddedBroker(t *testing.T) {
	api := kafkatest.ReservedAddress(t)
	dev := streamruntest.Start(t, "dev", serviceBinary(t), "--", "-listen", api)
	c := newCustomers(t, api)
	c.during(func() {})
	c.requireShops(api)
	require.NoError(t, dev.Stop(t, syscall.SIGINT))
	require.Contains(t, dev.Out.String(), "results in accepted-orders")
}
