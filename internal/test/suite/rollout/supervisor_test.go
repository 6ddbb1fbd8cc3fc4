package rollout

import (
	"os"
	"path/filepath"
	"slices"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/weirstream/weir/internal/job/describe"
	"github.com/weirstream/weir/internal/storage/inventory"
	"github.com/weirstream/weir/internal/test/kit/kafkatest"
	"github.com/weirstream/weir/internal/test/kit/shop"
	"github.com/weirstream/weir/internal/test/kit/streamruntest"
	"github.com/weirstream/weir/internal/test/kit/wait"
)

// A host runs supervisors that share a state directory and a port. Each has one instance, because adjacent ports cannot be reserved.
type host struct {
	t                          *testing.T
	shop                       *shop.Shop
	stateDir, savepoints, http string
	running                    *streamruntest.Process
}

func (h *host) run(r shop.Release, flags ...string) *streamruntest.Process {
	h.t.Helper()
	self, err := os.Executable()
	require.NoError(h.t, err)
	common := []string{
		"run", self, "--brokers", h.shop.Brokers, "--state-dir", h.stateDir, "--http", h.http, "--workers=1", "--max-crashes=0",
		"--session-timeout", sessionTimeout.String(), "--commit-interval", commitInterval,
	}
	return streamruntest.Start(h.t, slices.Concat(common, flags, []string{"--"}, h.shop.Args(r))...)
}

func (h *host) ready() error { return shop.Probe(h.http, "/readyz") }

func (h *host) deploy(r shop.Release, flags ...string) {
	h.t.Helper()
	underTraffic(h.t, h.shop, r, func() {
		next := h.run(r, append(flags, "--deploy", h.savepoints)...)
		next.AwaitOutput(h.t, &next.Err, `msg=(started)`)
		require.NoError(h.t, h.running.Wait(h.t), "the exit status of the replaced supervisor")
		h.running = next
		require.NoError(h.t, h.shop.AwaitProcessed(h.t.Context(), r))
		next.Eventually(h.t, h.ready)
	})
}

func (h *host) requireRefused(r shop.Release, reason string) {
	h.t.Helper()
	var before *inventory.Inventory
	h.running.Eventually(h.t, wait.Condition("the instance's own last write to the inventory", func() bool {
		before = inventoryOf(h.t, h.shop)
		return before.Structure != ""
	}))
	refused := h.run(r, "--deploy", h.savepoints)
	require.Error(h.t, refused.Wait(h.t))
	require.Equal(h.t, describe.ExitConfig, refused.Cmd.ProcessState.ExitCode())
	require.Contains(h.t, refused.Err.String(), reason)
	require.Equal(h.t, before, inventoryOf(h.t, h.shop))
	require.NoError(h.t, h.ready())
	require.Empty(h.t, h.running.Err.Lines("taking over"))
}

func TestRunWithDeployTakesOverFromTheRunningSupervisor(t *testing.T) {
	h := &host{t: t, shop: openShop(t), stateDir: t.TempDir(), savepoints: t.TempDir(), http: kafkatest.ReservedAddress(t)}
	h.running = h.run(shop.First)
	underTraffic(t, h.shop, shop.First, func() { h.running.Eventually(t, h.ready) })
	underTraffic(t, h.shop, shop.First, func() { h.requireRefused(shop.Refused, "sales") })

	h.deploy(shop.Rolling)
	require.Empty(t, inventoryOf(t, h.shop).Replaced, "a rolling deployment stops no release")

	h.deploy(shop.Backfilled)
	id := h.running.AwaitOutput(t, &h.running.Out, `--rollback (\S+)`)
	h.requireRefused(shop.Rolling, "--rollback "+id)

	h.deploy(shop.Rolling, "--rollback", id)
	require.NoError(t, h.running.Stop(t, syscall.SIGTERM))
	require.NoDirExists(t, filepath.Join(h.stateDir, "deploy.trash"))
}
