package rows

import (
	"testing"

	"github.com/weirstream/weir/internal/dataflow/graph"
	"github.com/weirstream/weir/internal/test/kit/fuzztest"
)

func FuzzSavedRow(f *testing.F) {
	fuzztest.Decoder(f, func(_ *testing.T, data []byte) {
		if r, err := parseRow(data); err == nil {
			r.recordHeaders()
		}
		_, _, _ = parseTimer(data)
		for keys := graph.PlainKeys; keys < graph.EndOfRowKeys; keys++ {
			n := new(graph.Node)
			n.Rows.Keys = keys
			_, _ = parseKey(n, data)
		}
	}, []byte("\x01\x07\x02\x04\x06\x01\x01h\x02vpayload"), []byte("\x01k\x00\x80\x00\x00\x00\x00\x00\x00\x01\x00\x00\x00\x01"))
}
