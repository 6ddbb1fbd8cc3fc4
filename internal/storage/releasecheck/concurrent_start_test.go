package releasecheck_test

import (
	"fmt"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/internal/storage/inventory"
	"github.com/weirstream/weir/internal/storage/releasecheck"
	"github.com/weirstream/weir/internal/test/kit/kafkatest"
)

func logOf(t *testing.T, addrs []string) *inventory.Log {
	t.Helper()
	topic := inventory.TopicOf("app")
	kafkatest.CreateTopic(t, addrs, topic, 1, map[string]string{"cleanup.policy": "compact"})
	return &inventory.Log{Topic: topic, Options: []kgo.Opt{kgo.SeedBrokers(addrs...), kgo.MetadataMinAge(100 * time.Millisecond)}}
}

func counts(window string) map[string]inventory.Topic {
	return map[string]inventory.Topic{
		"app-counts-changelog": {Format: 1, Role: inventory.Changelog, Store: "counts", Kind: "window", Window: window,
			Key: "string", Value: "int64"},
		"app-by-repartition": {Format: 1, Role: inventory.Repartition, Key: "string", Value: "msgpack-map", From: []string{"in"}, Writers: 2,
			Hash: "murmur2"},
	}
}

// When instances with incompatible topologies start concurrently, one topology wins and all instances of the other
// fail.
func TestOneTopologyWins(t *testing.T) {
	for name, broker := range map[string]func(*testing.T) []string{
		"fake":  func(t *testing.T) []string { return kafkatest.Fake(t).ListenAddrs() },
		"kafka": func(t *testing.T) []string { return kafkatest.Shared(t).Addrs() },
	} {
		t.Run(name, func(t *testing.T) {
			addrs := broker(t)
			log := logOf(t, addrs)
			windows := []string{"1h", "20m"}
			refused := make([][]error, len(windows))
			var mu sync.Mutex
			var g sync.WaitGroup
			for i := range 8 {
				g.Go(func() {
					_, _, err := log.Update(t.Context(), func(has *inventory.Inventory) (*inventory.Inventory, error) {
						ids := map[string]string{"app-counts-changelog": "1", "app-by-repartition": "2"}
						return releasecheck.Reconcile(has, counts(windows[i%2]), ids)
					})
					if err != nil {
						mu.Lock()
						defer mu.Unlock()
						refused[i%2] = append(refused[i%2], err)
					}
				})
			}
			g.Wait()
			won := 0
			if len(refused[0]) > 0 {
				won = 1
			}
			require.Empty(t, refused[won])
			require.Len(t, refused[1-won], 4)
			for _, err := range refused[1-won] {
				require.ErrorContains(t, err, fmt.Sprintf("store counts is incompatible with its changelog app-counts-changelog: window is now %q "+
					"but was %q",
					windows[1-won], windows[won]))
			}
			has, _, stale, err := log.Read(t.Context())
			require.NoError(t, err)
			require.Empty(t, stale, "the last record is invalid and would survive compaction")
			require.Equal(t, windows[won], has.Topics["app-counts-changelog"].Window)
		})
	}
}
