//weir:integration

package rollout

import (
	"testing"
	"time"

	"github.com/google/uuid"
	"github.com/stretchr/testify/require"

	"github.com/weirstream/weir/internal/storage/inventory"
	"github.com/weirstream/weir/internal/test/kit/kafkatest"
	"github.com/weirstream/weir/internal/test/kit/shop"
	"github.com/weirstream/weir/internal/test/kit/streamruntest"
	"github.com/weirstream/weir/internal/test/kit/tier"
)

const (
	patience = streamruntest.Timeout
	// sessionTimeout is longer, because no step of a rollout may wait for a session to time out.
	sessionTimeout = 5 * patience
	// commitInterval spares the broker, which several applications share.
	commitInterval = "250ms"
)

func TestMain(m *testing.M) {
	shop.RunIfJob()
	tier.IntegrationPackage()
	streamruntest.Main(m)
}

func openShop(t *testing.T) *shop.Shop {
	t.Helper()
	s, err := shop.Open(t.Context(), shop.Config{
		App: "rollout-" + uuid.NewString()[:8], Brokers: kafkatest.Shared(t).Addr(), Tasks: 3, Accounts: shop.MinAccounts, Backlog: 2000,
		Timeout: patience,
	})
	require.NoError(t, err)
	t.Cleanup(s.Close)
	return s
}

// underTraffic calls change while input arrives. Afterwards the given release must run, and all output so far must be exact.
func underTraffic(t *testing.T, s *shop.Shop, r shop.Release, change func()) {
	t.Helper()
	began, stop := time.Now(), s.StartTraffic(t.Context())
	change()
	require.NoError(t, stop())
	require.NoError(t, s.Verify(t.Context(), r))
	t.Logf("release %q verified after %v", r, time.Since(began).Round(time.Millisecond))
}

func inventoryOf(t *testing.T, s *shop.Shop) *inventory.Inventory {
	t.Helper()
	inv, err := s.Inventory(t.Context())
	require.NoError(t, err)
	return inv
}
