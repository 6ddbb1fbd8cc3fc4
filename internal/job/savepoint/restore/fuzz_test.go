package restore

import (
	"bytes"
	"testing"

	"github.com/weirstream/weir/internal/test/kit/fuzztest"
)

func FuzzOffsetsFile(f *testing.F) {
	fuzztest.Decoder(f, func(_ *testing.T, data []byte) { _, _ = parseOffsets("offsets.csv", bytes.NewReader(data)) },
		[]byte("# orders\norders,0,17\n\"orders\", 1, end\norders,2,2026-01-02T03:04:05Z\n"))
}
