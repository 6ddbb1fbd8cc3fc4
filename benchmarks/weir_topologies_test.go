package main

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/weirstream/weir/stream"
)

// Every workload must build with non-default curve parameters.
func TestTopologies(t *testing.T) {
	for _, workload := range []string{"a", "b", onClose, "c", "d", "e", "k", "r"} {
		w := childArgs{Workload: workload, In: "in", In2: "in2", Out: "out", ID: "bench", Overlap: 2, Stores: 3}
		_, err := topology(w).Build(stream.Config{Brokers: []string{"localhost:9092"}, StateDir: t.TempDir()})
		require.NoError(t, err, workload)
	}
}
