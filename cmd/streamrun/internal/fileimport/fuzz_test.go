package fileimport

import (
	"testing"
	"time"

	"github.com/weirstream/weir/internal/test/kit/fuzztest"
)

// The first byte of the input selects the format.
func FuzzRows(f *testing.F) {
	fuzztest.Decoder(f, func(_ *testing.T, data []byte) {
		if len(data) > 0 {
			_, _ = countRows([]string{"csv", "json", "msgpack", "text"}[data[0]%4], string(data[1:]))
		}
	}, []byte("\x00"+salesCSV), []byte("\x00sep=;\na;b\n"), []byte("\x01"+salesJSON), []byte("\x01[\n{},1]"),
		[]byte("\x02\x81\xa1a\x92\x01\xc0"))
}

func FuzzCellsAndOptions(f *testing.F) {
	fuzztest.Decoder(f, func(_ *testing.T, data []byte) {
		_, _ = new(numberParser).parse(string(data), 1)
		_, _ = (&timeParser{zone: time.UTC}).parse(string(data), 1)
		_, _ = Parse(string(data))
	}, []byte("-1.234,5e3"), []byte("1700000000.25"), []byte("01/02/2025 3:04 PM"), []byte("in=a.csv?key=id&time=at&skip=1&sep=;"))
}
