//weir:integration
package upgrade

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/jackc/pgx/v5/pgxpool"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/internal/test/kit/apptest"
	"github.com/weirstream/weir/internal/test/kit/kafkatest"
	"github.com/weirstream/weir/internal/test/kit/tier"
	"github.com/weirstream/weir/postgres"
	"github.com/weirstream/weir/postgres/eventstore"
	"github.com/weirstream/weir/postgres/internal/pgtest"
	"github.com/weirstream/weir/postgres/internal/test/upgrade/job"
	"github.com/weirstream/weir/postgres/outbox"
	"github.com/weirstream/weir/stream"
)

func TestMain(m *testing.M) {
	tier.IntegrationPackage()
	os.Exit(m.Run())
}

const (
	stored = 30 // events of each kind in a fixture; see the command fill
	total  = 40
)

// Each event must reach its topic and its table once.
func TestOutboxSinksAndEventStoreOfEarlierReleasesContinue(t *testing.T) {
	archives, err := filepath.Glob("testdata/*.tar.gz")
	require.NoError(t, err)
	require.NotEmpty(t, archives)
	for _, archive := range archives {
		commit := strings.TrimSuffix(filepath.Base(archive), ".tar.gz")
		t.Run(commit, func(t *testing.T) {
			t.Parallel()
			pool, brokers := openFixture(t, archive)
			if commit == "535911c" { // it has no event store
				require.NoError(t, job.Parts[1].Write(t.Context(), pool, 0, stored))
			}
			checkSnapshot(t, pool, job.Alice, true)
			checkSnapshot(t, pool, job.Bob, commit != "5542c78c" && commit != "c6150998") // those store no fingerprint
			require.NoError(t, job.Write(t.Context(), pool, stored, total))
			publishAll(t, pool, brokers)

			for topic, want := range map[string]int{"payments": total, "accounts": 2 * total} {
				require.Len(t, slices.Concat(kafkatest.ReadAll(t, brokers, topic, kgo.ReadCommitted())...), want, topic)
			}
			require.Equal(t, fmt.Sprint(total, total), text(t, pool, "SELECT count(*) || ' ' || count(DISTINCT number) FROM ledger"))
			require.Equal(t, fmt.Sprint(2*total, 2*total), text(t, pool,
				"SELECT count(*) || ' ' || count(DISTINCT (account, version)) FILTER (WHERE cents = version - 1) FROM statements"))
		})
	}
}

func openFixture(t *testing.T, archive string) (pool *pgxpool.Pool, brokers []string) {
	dir := t.TempDir()
	output, err := exec.Command("tar", "-xzf", archive, "-C", dir).CombinedOutput()
	require.NoError(t, err, string(output))
	dump, err := os.ReadFile(filepath.Join(dir, "database.sql"))
	require.NoError(t, err)
	pool = pgtest.Shared(t).Pool(t, string(dump))
	pool.Reset() // the dump has changed the settings of its connection
	return pool, kafkatest.Fake(t, kfake.DataDir(filepath.Join(dir, "broker"))).ListenAddrs()
}

func checkSnapshot(t *testing.T, pool *pgxpool.Pool, id eventstore.ID, isUsable bool) {
	var applied int
	account, version, err := job.Store(postgres.New(pool), id, &applied).Load(t.Context(), id, time.Time{})
	require.NoError(t, err)
	require.Equal(t, job.Account{Balance: stored * (stored - 1) / 2}, account)
	require.EqualValues(t, stored, version)
	require.Equal(t, isUsable, applied < stored, "%s was loaded from %d events", id, applied)
}

func publishAll(t *testing.T, pool *pgxpool.Pool, brokers []string) {
	cfg := stream.Config{Brokers: brokers, StateDir: t.TempDir(), Workers: 1}
	relay := apptest.Start(t, func(ctx context.Context) error { return outbox.Relay(ctx, cfg, outbox.Table(pool)) })
	kafkatest.Eventually(t, time.Minute, func() error {
		if left := text(t, pool, "SELECT count(*)::text FROM weir_outbox"); left != "0" {
			return fmt.Errorf("the outbox has %s events", left)
		}
		return nil
	})
	relay.Stop()
	app, err := job.Topology(pool).Build(cfg)
	require.NoError(t, err)
	require.NoError(t, app.RunUntilEnd(t.Context()))
}

func text(t *testing.T, pool *pgxpool.Pool, query string) (value string) {
	require.NoError(t, pool.QueryRow(t.Context(), query).Scan(&value))
	return value
}
