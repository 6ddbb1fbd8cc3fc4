package commands

import (
	"fmt"
	"os"
	"os/exec"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/internal/test/kit/kafkatest"
	"github.com/weirstream/weir/internal/test/kit/proc"
	"github.com/weirstream/weir/internal/test/kit/streamruntest"
)

// The values of the group take 150 MB. Its end must delete them without loading them.
func TestEndOfAGroupWithALargeDistinct(t *testing.T) {
	const limitMiB, values, perRecord = 230, 150_000, 100
	addrs := kafkatest.Fake(t).ListenAddrs()
	kafkatest.CreateTopic(t, addrs, "events", 1, nil)
	kafkatest.CreateTopic(t, addrs, "out", 1, nil)
	var records []*kgo.Record
	for i := range values/perRecord + 1 { // the last record repeats the first
		var ids []string
		for k := range perRecord {
			ids = append(ids, fmt.Sprint((i*perRecord+k)%values))
		}
		records = append(records, &kgo.Record{Topic: "events", Value: fmt.Appendf(nil, `{"ts":1000,"ids":[%s]}`, strings.Join(ids, ","))})
	}
	kafkatest.Produce(t, addrs, records...)
	file := write(t, "job.sql", `SET application_name = 'distinct';
		CREATE TABLE events (ids jsonb, ts timestamptz, WATERMARK FOR ts AS ts) WITH (topic = 'events');
		CREATE MATERIALIZED VIEW v WITH (topic = 'out') AS SELECT count(DISTINCT id::text || repeat('.', 1000)) AS n
			FROM tumble(events, ts, interval '1 hour'), jsonb_array_elements(ids) id GROUP BY window_start EMIT ON WINDOW CLOSE;`)
	binary, err := streamruntest.BuildSQL()
	require.NoError(t, err)
	cmd := exec.Command(binary, "-brokers", addrs[0], "-state-dir", t.TempDir(), "-workers", "1", "-once",
		"-memory-limit", fmt.Sprint(limitMiB, "MiB"))
	cmd.Env = append(os.Environ(), "WEIR_SQL="+file, "GOGC=", "GOMEMLIMIT=")
	job := proc.StartInTest(t, cmd)
	peak, err := job.WaitWithin(limitMiB, 3*time.Minute)
	require.NoError(t, err)
	require.NoError(t, job.Wait())
	t.Logf("peak RSS: %d of %d MiB", peak, limitMiB)
	results := kafkatest.ReadAll(t, addrs, "out", kgo.ReadCommitted())[0]
	require.Len(t, results, 1)
	require.JSONEq(t, fmt.Sprintf(`{"n":%d}`, values), string(results[0].Value))
}
