package realistic

import (
	"encoding/json"
	"encoding/xml"
	"flag"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func measured(system, load string, micros float64) result {
	return result{
		System: system, Workload: "map", Load: load, Records: 1e6, Seconds: 2, CPUSeconds: micros, BrokerSeconds: 4,
		InternalBytes: 30e6, OutputBytes: 5e6, OK: true,
	}
}

func resultFile(t *testing.T, results ...result) string {
	text := []byte(`{"sys":"weir","wl":"a","us_per_rec":1.2,"ok":true}` + "\n") // from the byte-array benchmarks
	for _, r := range results {
		line, err := json.Marshal(r)
		require.NoError(t, err)
		text = append(append(text, line...), '\n')
	}
	path := filepath.Join(t.TempDir(), "results.jsonl")
	require.NoError(t, os.WriteFile(path, text, 0o600))
	return path
}

func TestReportMergesFilesAndOmitsRatiosOfFailedOrOverloadedRuns(t *testing.T) {
	behind, failed := measured(kstreams, "20000", 50), result{System: kstreams, Workload: "map", Load: "500"}
	behind.Behind = true
	set, err := readResults([]string{
		resultFile(t, measured(weir, backlogLoad, 99), measured(kstreams, backlogLoad, 12), behind, failed),
		resultFile(t, measured(weir, backlogLoad, 3), measured(weir, backlogLoad, 9), measured(weir, backlogLoad, 4),
			measured(weir, "500", 80), measured(weir, "20000", 10)),
	})
	require.NoError(t, err)
	require.NoError(t, set.checkNodes(settings{nodes: 1}))
	require.ErrorContains(t, set.checkNodes(settings{nodes: 3}), "[1 3] brokers")
	var tables strings.Builder
	writeTables(&tables, set)
	require.Contains(t, tables.String(), `| Workload | Load | Weir | Kafka Streams | Ratio |
|---|---|--:|--:|--:|
| Map | backlog | 4.0 | 12.0 | 3.0 |
|  | 20,000/s | 10.0 | 50.0 (behind) |  |
|  | 500/s | 80.0 | failed |  |
`)
	require.Contains(t, tables.String(), "| Map | backlog | 4.0 + 4.0, 35 B | 12.0 + 4.0, 35 B | 2.0 |")

	path := filepath.Join(t.TempDir(), "chart.svg")
	require.NoError(t, writeChart(path, set))
	svg, err := os.ReadFile(path)
	require.NoError(t, err)
	var parsed struct {
		Texts []string `xml:"text"`
	}
	require.NoError(t, xml.Unmarshal(svg, &parsed))
	require.NotContains(t, string(svg), "%!", "a formatting error")
	require.Subset(t, parsed.Texts, []string{"Map", "backlog", "3.0 (2.0)"})
	require.ErrorContains(t, writeChart(path, resultSet{}), "-merge")
}

func TestSummaryLeavesOutIdleness(t *testing.T) {
	join := func(r result) result { r.Workload = "join"; return r }
	set := resultSet{}
	set.replace([]result{
		measured(weir, backlogLoad, 3), measured(kstreams, backlogLoad, 24), measured(floor, backlogLoad, 2),
		join(measured(weir, "500", 10)), join(measured(kstreams, "500", 20)),
		join(measured(weir, backlogLoad, 1)), join(measured(kstreams, backlogLoad, 32)), join(measured(weirBase, backlogLoad, 3)),
		measured(weir, idleLoad, 1), measured(kstreams, idleLoad, 70),
	})
	var summary strings.Builder
	set.writeSummary(&summary)
	require.Equal(t, `
Records per CPU-second relative to Weir, base: geometric mean 3.00 over 1 loads, from 3.00 to 3.00.

Records per CPU-second relative to Kafka Streams: geometric mean 8.00 over 3 loads, from 2.00 to 32.00.
`, summary.String())
}

func TestSettingsRejectBadInput(t *testing.T) {
	for args, want := range map[string]string{
		"-only mapp":        `unknown workload "mapp"`,
		"-sys flink":        `unknown system "flink"`,
		"-sys weir-base":    "needs -weir-commit",
		"-loads 0":          `unknown load "0"`,
		"-loads 1":          "raise -steady",
		"-loads 1000000000": "the limit is",
		"-n 0":              "must be positive",
		"-compression gzip": `unknown compression "gzip"`,
		"-report":           "-merge",
	} {
		flags := flag.NewFlagSet("", flag.ContinueOnError)
		flags.SetOutput(io.Discard)
		_, err := parseSettings(flags, strings.Fields(args))
		require.ErrorContains(t, err, want, args)
	}
}
