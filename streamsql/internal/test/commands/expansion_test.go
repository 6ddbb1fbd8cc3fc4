package commands

import (
	"fmt"
	"os/exec"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/internal/test/kit/kafkatest"
	"github.com/weirstream/weir/internal/test/kit/streamruntest"
)

const linesSQL = `SET application_name = 'APP';
CREATE TABLE customers (id int PRIMARY KEY, region int) WITH (topic = 'APP-customers');
CREATE TABLE orders (id int PRIMARY KEY, doc jsonb) WITH (topic = 'APP-orders');
CREATE MATERIALIZED VIEW traffic WITH (topic = 'APP-traffic') AS SELECT (doc->>'shop')::int AS shop, sum(region) AS n
  FROM orders, jsonb_array_elements(doc->'lines') line JOIN customers c ON c.id = (line->>'customer')::int GROUP BY 1;
`

// Each update retracts the rows that the step before has stored, and stops the job unless they are equal.
func TestReleasedExpansionRollsAndIsReducedByABackfill(t *testing.T) {
	released := lastRelease(t)
	s := newShop(t)
	const lines = 50
	array := strings.Repeat(`{"customer":1},`, lines-1) + `{"customer":1}`
	shop := 0
	update := func(job *streamruntest.Process) {
		shop++
		row := fmt.Appendf(nil, `{"id":1,"doc":{"shop":%d,"lines":[%s]}}`, shop, array)
		kafkatest.Produce(t, s.brokers, &kgo.Record{Topic: s.app + "-orders", Key: []byte("1"), Value: row})
		s.await(job, "traffic", numberRows("shop", map[int]int{shop: 2 * lines}))
	}
	kafkatest.Produce(t, s.brokers, &kgo.Record{Topic: s.app + "-customers", Key: []byte("1"), Value: []byte(`{"id":1,"region":2}`)})

	file := s.file(linesSQL)
	old := streamruntest.Launch(t, exec.Command("env", "WEIR_SQL="+file, released, "-brokers", s.brokers[0], "-instance", "old",
		"-workers", "1", "-session-timeout", "6s", "-state-dir", t.TempDir()))
	update(old)
	require.Contains(t, s.run(0, "plan", file), "rolling")
	job := s.start(file)
	job.AwaitOutput(t, &job.Err, `msg="task (runs|started)"`)
	update(job)
	require.NoError(t, old.Stop(t, syscall.SIGTERM))
	update(job)

	file = s.file(linesSQL + "CALL backfill('traffic', 1);")
	s.run(0, "deploy", file, t.TempDir())
	require.NoError(t, job.Stop(t, syscall.SIGTERM))
	update(s.start(file))
	// The backfill has replaced the changelog, in which each row used to have the whole document.
	stored := slices.Concat(kafkatest.ReadAll(t, s.brokers, s.app+"-traffic-join-changelog", kgo.ReadCommitted())...)
	require.NotEmpty(t, stored)
	for _, r := range stored {
		require.Less(t, len(r.Value), len(array))
	}
}
