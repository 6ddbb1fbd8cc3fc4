package rows

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/weirstream/weir/internal/dataflow/graph"
	"github.com/weirstream/weir/internal/test/kit/fuzztest"
)

func FuzzSavedRow(f *testing.F) {
	fuzztest.Decoder(f, func(t *testing.T, data []byte) {
		if r, err := parseRow(data); err == nil {
			r.recordHeaders()
		}
		_, _, _ = parseTimer(data)
		for wrapper := graph.Unwrapped; wrapper <= graph.OptionalWrapper; wrapper++ {
			for _, tagged := range []bool{false, true} {
				checkRewrite(t, &graph.RowAccess{Wrapper: wrapper, Tagged: tagged, Values: []*graph.RowType{{}, {}, {}}}, data)
			}
		}
		for keys := graph.PlainKeys; keys < graph.EndOfRowKeys; keys++ {
			n := new(graph.Node)
			n.Rows.Keys = keys
			_, _ = parseKey(n, data)
		}
	}, []byte("\x01\x07\x02\x04\x06\x01\x01h\x02vpayload"), []byte("\x01k\x00\x80\x00\x00\x00\x00\x00\x00\x01\x00\x00\x00\x01"),
		[]byte("\x02\x01\x02\x00\x02\x00\x01v\x01\x04\x00"), []byte("\x01\x01t\x02\x00a\x02\x01b"), []byte("\x03\x01ab"))
}

// checkRewrite checks that a payload still has its values after they were replaced by themselves.
func checkRewrite(t *testing.T, rows *graph.RowAccess, payload []byte) {
	visit := func(payload []byte) (rewritten []byte, values []string, err error) {
		before := string(payload)
		rewritten, err = rewrite(rows, rows.Values[0], payload, func(v item) ([]byte, error) {
			values = append(values, string(v.value))
			return v.value, nil
		})
		require.Equal(t, before, string(payload), "wrapper %d has modified its input", rows.Wrapper)
		return rewritten, values, err
	}
	if rewritten, want, err := visit(payload); err == nil {
		_, got, err := visit(rewritten)
		require.NoError(t, err, "wrapper %d", rows.Wrapper)
		require.Equal(t, want, got, "wrapper %d", rows.Wrapper)
	}
}
