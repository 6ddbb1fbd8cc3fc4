package capture

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"math/rand/v2"
	"os"
	"path/filepath"
	"testing"

	"github.com/jackc/pgx/v5"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"
	"golang.org/x/sync/errgroup"

	"github.com/weirstream/weir/internal/test/kit/apptest"
	"github.com/weirstream/weir/internal/test/kit/kafkatest"
	"github.com/weirstream/weir/postgres/cdc"
	"github.com/weirstream/weir/stream"
)

// differenceFromDocuments compares the rows in a topic with those in the table.
func differenceFromDocuments(t *testing.T, d database, j job) error {
	want, got := map[string]string{}, map[string]string{}
	var key, value string
	rows, _ := d.pool.Query(t.Context(), "SELECT id::text, to_json(d)::text FROM documents d")
	_, err := pgx.ForEachRow(rows, []any{&key, &value}, func() error {
		want[key] = value
		return nil
	})
	require.NoError(t, err)
	for _, records := range kafkatest.ReadAll(t, j.Brokers, j.Topic, kgo.ReadCommitted()) {
		for _, r := range records {
			if got[string(r.Key)] = string(r.Value); r.Value == nil {
				delete(got, string(r.Key))
			}
		}
	}
	if !maps.Equal(want, got) {
		return fmt.Errorf("the topic's %d rows differ from the %d rows in PostgreSQL", len(got), len(want))
	}
	return nil
}

// The process is killed once during the copy, and once after the first of several batches of tombstones.
func TestReloadedTableIsRepairedAcrossKills(t *testing.T) {
	rows := size(12_000, 400_000)
	const fill = "INSERT INTO documents SELECT g, 0, '' FROM generate_series(1, %d) g"
	d := newDatabase(t, "", append(documents, fmt.Sprintf(fill, rows))...)
	j := job{DSN: d.Address(), Topic: "cdc-" + slotOf(d.Address()), Brokers: kafkatest.Shared(t).Addrs()}
	kafkatest.CreateTopic(t, j.Brokers, j.Topic, 3, map[string]string{"cleanup.policy": "compact"})
	p := j.start(t)
	p.Eventually(t, deadline, func() error { return differenceFromDocuments(t, d, j) })
	p.Kill()

	d.exec(t, "TRUNCATE documents;"+fmt.Sprintf(fill, rows/2))
	for _, j.CrashAfter = range []string{"snapshot", "delete"} {
		j.start(t).awaitCrash(t)
	}
	require.Error(t, differenceFromDocuments(t, d, j), "the repair was not interrupted")

	j.CrashAfter = ""
	busy, done := context.WithCancel(t.Context())
	var writer errgroup.Group
	writer.Go(func() error { return changeDocuments(busy, d.pool, rand.New(rand.NewPCG(1, 1)), rows/2, 100) })
	p = j.start(t)
	p.Eventually(t, deadline, func() error {
		records := kafkatest.ReadAll(t, j.Brokers, j.Topic+"-ingest", kgo.ReadCommitted())[0]
		if bytes.Contains(lastPosition(records), []byte(`"drifts"`)) {
			return errors.New("the repair has not ended")
		}
		return nil
	})
	done()
	require.NoError(t, writer.Wait())
	p.Eventually(t, deadline, func() error { return differenceFromDocuments(t, d, j) })
}

func lastPosition(records []*kgo.Record) (position []byte) {
	for _, r := range records {
		if string(r.Key) == "position" {
			position = r.Value
		}
	}
	return position
}

func TestLogOfAResumedCopyHasNoKey(t *testing.T) {
	d := newDatabase(t, "", "CREATE TABLE users (email text PRIMARY KEY); CREATE PUBLICATION pub FOR TABLE users",
		"INSERT INTO users SELECT n || '@example.com' FROM generate_series(1, 6000) n")
	j := newJob(t, d)
	j.CrashAfter = "snapshot"
	j.start(t).awaitCrash(t)
	require.Contains(t, string(lastPosition(kafkatest.ReadAll(t, j.Brokers, j.Topic+"-ingest", kgo.ReadCommitted())[0])), "@example.com")

	file, err := os.Create(filepath.Join(t.TempDir(), "log"))
	require.NoError(t, err)
	t.Cleanup(func() { _ = file.Close() })
	cfg := stream.Config{Brokers: j.Brokers, ID: j.Topic, Logger: slog.New(slog.NewTextHandler(file, nil))}
	in, err := stream.NewIngester(cfg, cdc.Tables(j.DSN, slotOf(j.DSN), "pub", func(string) string { return j.Topic }))
	require.NoError(t, err)
	apptest.Start(t, in.Run)
	reader(t, j.Brokers, j.Topic)(6000)
	log, err := os.ReadFile(file.Name())
	require.NoError(t, err)
	require.Contains(t, string(log), "msg=ingesting")
	require.NotContains(t, string(log), "@example.com")
}
