//go:build !race

package main

import (
	"bytes"
	"encoding/json"
	"os"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/weirstream/weir/internal/test/kit/childapp"
	"github.com/weirstream/weir/internal/test/kit/kafkatest"
	"github.com/weirstream/weir/internal/test/kit/tier"
)

// The harness starts instances by re-executing the test binary.
func TestMain(m *testing.M) {
	if childapp.IsChild() {
		os.Exit(childapp.Run(prepare))
	}
	tier.IntegrationPackage()
	os.Exit(m.Run())
}

// TestChaos is a short run of one job, with kills during transactions, a restore and a rebalance. make chaos runs it
// with a new seed, and all jobs for longer.
func TestChaos(t *testing.T) {
	kafkatest.Require(t, kafkatest.Missing())
	a, err := newApp("views")
	require.NoError(t, err)
	var out bytes.Buffer
	o := options{nodes: 1, seen: map[string]bool{}, seconds: 15, records: 40_000, seed: 1, age: 3 * time.Second,
		transaction: 30 * time.Second}
	if tier.Thorough() {
		o.seed = tier.Seed(t)
	}
	t.Log("seed", o.seed)
	s, err := run(t.Context(), o, a, &out, testLog{t})
	require.NoError(t, err)
	require.True(t, s.OK, "violations: %v, void: %v", s.ViolationList, s.Void)
	lines := bytes.Split(bytes.TrimSpace(out.Bytes()), []byte("\n"))
	require.Greater(t, len(lines), 2, "no faults were reported")
	var written summary
	require.NoError(t, json.Unmarshal(lines[len(lines)-1], &written))
	require.True(t, written.Summary)
	for _, topic := range a.Outputs {
		require.Positive(t, written.Checked[topic.Name])
	}
}

// testLog writes progress to the test's log.
type testLog struct{ t *testing.T }

func (l testLog) Write(b []byte) (int, error) {
	l.t.Logf("%s", bytes.TrimSpace(b))
	return len(b), nil
}
