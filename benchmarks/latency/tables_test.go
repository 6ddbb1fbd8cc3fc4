package main

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func tablesOf(results ...result) string {
	set, text := resultSet{}, &strings.Builder{}
	for _, r := range results {
		set.add(r)
	}
	writeTables(text, defaultCases, set)
	return text.String()
}

func TestLatencyTableComparesMediansWithTheFloorOfEachHop(t *testing.T) {
	text := tablesOf(
		result{System: weir, Case: "count-100ms-2", P50Ms: 90, P99Ms: 100, OK: true},
		result{System: weir, Case: "count-100ms-2", P50Ms: 12, P99Ms: 20, OK: true},
		result{System: weir, Case: "count-100ms-2", P50Ms: 10, P99Ms: 30, OK: true},
		result{System: kstreams, Case: "count-100ms-2", P50Ms: 120, P99Ms: 200, OK: true},
		result{System: floor, Case: "map-1ms-2", P50Ms: 4, P99Ms: 5, OK: true},
	)
	require.Contains(t, text, "| Weir | Kafka Streams | Floor, one hop | Weir / floor | Kafka Streams / Weir |\n")
	require.Contains(t, text, "| count | 100 ms | 2/s | 12.0 / 30.0 | 120 / 200 | 4.0 / 5.0 | 1.50 | 10.00 |\n")
	require.NotContains(t, text, "Backlog")
}

func TestOneFailedRunLeavesNoFigures(t *testing.T) {
	text := tablesOf(
		result{System: weir, Case: "map-2ms-1000", P50Ms: 5, OK: true},
		result{System: weir, Case: "map-2ms-1000"},
		result{System: floor, Case: "map-1ms-1000", P50Ms: 4, P99Ms: 5, OK: true},
	)
	require.Contains(t, text, "| map | 2 ms | 1,000/s | failed | 4.0 / 5.0 |\n")
}

func TestBacklogTablesGiveTheShareAndAnyRunAboveTheMemoryLimit(t *testing.T) {
	delayed := result{System: weir, Case: "map-100ms-rtt20ms-backlog", RecordsPerSecond: 450e3, PeakMiB: 200, OK: true}
	over := delayed
	over.PeakMiB, over.OverLimit = 600, true
	text := tablesOf(result{System: weir, Case: "map-100ms-rtt0ms-backlog", RecordsPerSecond: 600e3, OK: true}, delayed, over, delayed)
	require.Contains(t, text, "| backlog, 0 ms round trip | 600 |\n")
	require.Contains(t, text, "| backlog, 20 ms round trip | 450 (75%) |\n")
	require.Contains(t, text, "| backlog, 20 ms round trip | 200 (above the limit: 600) |\n")
}
