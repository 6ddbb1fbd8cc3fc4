package explain

import (
	"testing"

	"github.com/weirstream/weir/internal/test/kit/fuzztest"
)

func FuzzWindowDescription(f *testing.F) {
	fuzztest.Decoder(f, func(_ *testing.T, data []byte) {
		if w, err := parseWindows(string(data)); err == nil && w.at != nil {
			w.at(1_700_000_000_000)
		}
	}, []byte("tumbling 1m0s"), []byte("hopping 1h0m0s every 5m0s"), []byte("cumulative 1m0s in tumbling 1h0m0s"), []byte("sliding 10s"),
		[]byte("session gap 30s"))
}
