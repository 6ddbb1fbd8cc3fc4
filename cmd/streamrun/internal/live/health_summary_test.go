package live

import (
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// Metrics that disappear during shutdown do not indicate a crash, but a new process start time does.
func TestShutdownIsNotReportedAsCrash(t *testing.T) {
	began := time.Date(2026, 3, 2, 9, 0, 0, 0, time.UTC)
	at := func(text string) sample {
		v, err := parseSample(strings.NewReader(text), began)
		require.NoError(t, err)
		return v
	}
	const running = "weir_records_in_total{topic=\"lines\"} 5\nweir_commits_total 3\n"
	h := health{}.update(at("process_start_time_seconds 100\n" + running))
	h = h.update(at("process_start_time_seconds 100\nweir_commits_total 3\n")).update(at("process_start_time_seconds 100\n"))
	require.Empty(t, h.problems(Subject{}, began))
	require.EqualValues(t, 5, h.now.read, "an unregistered counter must keep its last value")

	h = h.update(at("process_start_time_seconds 160\n" + running))
	require.Contains(t, h.problems(Subject{}, began)[0].symptom, "The job crashed 0s ago")
}
