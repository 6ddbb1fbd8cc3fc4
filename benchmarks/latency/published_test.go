package main

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/weirstream/weir/internal/test/kit/measure/published"
)

const docs published.Results = "../../docs/results"

func TestPublishedFigures(t *testing.T) {
	results, source := docs.Run[result](t, "latency")
	set := resultSet{}
	for _, r := range results {
		set.add(r)
	}
	var tables strings.Builder
	writeMainTables(&tables, defaultCases, set)
	docs.Section(t, "latency", source+tables.String())

	quoted := benchCase{setup{mapJob, 100 * time.Millisecond, direct}, 1000}
	require.Contains(t, docs.Readme(t), fmt.Sprintf("the median is **%.0f ms**, and %.0f ms with Kafka Streams",
		set.of(quoted, weir).median(p50), set.of(quoted, kstreams).median(p50)))
}
