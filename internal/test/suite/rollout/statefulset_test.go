package rollout

import (
	"fmt"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/weirstream/weir/internal/test/kit/kafkatest"
	"github.com/weirstream/weir/internal/test/kit/proc"
	"github.com/weirstream/weir/internal/test/kit/shop"
	"github.com/weirstream/weir/internal/test/kit/wait"
)

// A template is what kubectl apply changes.
type template struct {
	release  shop.Release
	rollback string
}

// A pod keeps its name, volume and address when it is replaced.
type pod struct {
	*proc.Child
	name, volume, http string
}

type statefulSet struct {
	t          *testing.T
	shop       *shop.Shop
	savepoints string
	pods       []*pod
	template   template
}

// create starts all pods at once, as podManagementPolicy: Parallel does.
func (s *statefulSet) create(from template) {
	for ordinal := range 3 {
		p := &pod{name: fmt.Sprint("shop-", ordinal), volume: s.t.TempDir(), http: kafkatest.ReservedAddress(s.t)}
		s.pods = append(s.pods, p)
		s.start(p, from)
	}
	for _, p := range s.pods {
		s.awaitReady(p, nil)
	}
	s.template = from
}

func (s *statefulSet) start(p *pod, from template) {
	p.Child = proc.StartInTest(s.t, s.shop.Command(s.t.Context(), from.release,
		"WEIR_INSTANCE="+p.name, "WEIR_STATE_DIR="+p.volume, "WEIR_HTTP="+p.http, "WEIR_SESSION_TIMEOUT="+sessionTimeout.String(),
		"WEIR_WORKERS=1", "WEIR_COMMIT_INTERVAL="+commitInterval, "WEIR_DEPLOY="+s.savepoints, "WEIR_ROLLBACK="+from.rollback))
}

// awaitReady also requires that the idle pods stay ready, and that no pod that answers is unhealthy.
func (s *statefulSet) awaitReady(p *pod, idle []*pod) {
	s.t.Helper()
	p.Eventually(s.t, patience, func() error {
		for _, other := range s.pods {
			require.True(s.t, other.Alive(), "pod %s has exited", other.name)
			if err := shop.Probe(other.http, "/healthz"); err != nil {
				require.ErrorIs(s.t, err, syscall.ECONNREFUSED, "pod %s", other.name)
			}
		}
		for _, other := range idle {
			require.NoError(s.t, shop.Probe(other.http, "/readyz"), "pod %s", other.name)
		}
		return shop.Probe(p.http, "/readyz")
	})
}

func (s *statefulSet) restart(p *pod, from template, idle []*pod) {
	s.t.Helper()
	require.NoError(s.t, p.Stop())
	s.start(p, from)
	s.awaitReady(p, idle)
}

// apply replaces the pods, highest ordinal first. That one deploys, and leaves the others idle. One of them then restarts with its old
// template, as after an eviction.
func (s *statefulSet) apply(next template) (deployment string) {
	s.t.Helper()
	first := s.pods[2]
	require.NoError(s.t, first.Stop())
	s.start(first, next)
	first.Eventually(s.t, patience, wait.Condition("/readyz to name the deployment", func() bool {
		return strings.Contains(fmt.Sprint(shop.Probe(first.http, "/readyz")), "waiting for its deployment")
	}))
	s.awaitReady(first, nil)
	deployed := inventoryOf(s.t, s.shop).Deployed
	s.restart(s.pods[0], s.template, s.pods[1:2])
	require.NoError(s.t, s.shop.AwaitProcessed(s.t.Context(), next.release), "the first new pod runs all tasks")
	s.restart(s.pods[1], next, s.pods[:1])
	s.restart(s.pods[0], next, nil)
	require.Equal(s.t, deployed, inventoryOf(s.t, s.shop).Deployed, "only the first new pod deploys")
	s.template = next
	return deployed.ID
}

func TestStatefulSetRollsOutABackfillAndItsRollback(t *testing.T) {
	s := &statefulSet{t: t, shop: openShop(t), savepoints: t.TempDir()}
	var id string
	underTraffic(t, s.shop, shop.First, func() { s.create(template{release: shop.First}) })
	underTraffic(t, s.shop, shop.Backfilled, func() { id = s.apply(template{release: shop.Backfilled}) })
	underTraffic(t, s.shop, shop.First, func() { s.apply(template{release: shop.First, rollback: id}) })
	for _, p := range s.pods {
		require.NoError(t, p.Stop())
		require.NoDirExists(t, filepath.Join(p.volume, "deploy.trash"))
	}
}
