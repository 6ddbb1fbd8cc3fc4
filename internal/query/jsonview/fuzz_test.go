package jsonview

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/weirstream/weir/internal/test/kit/fuzztest"
	"github.com/weirstream/weir/window"
)

// Users type such values for state edits and dead letters.
func FuzzTypedValue(f *testing.F) {
	type value struct {
		Text   string
		Bytes  []byte
		Ratio  float32
		Window window.Span
		Nested map[string][]float64
	}
	fuzztest.Decoder(f, func(t *testing.T, data []byte) {
		for _, into := range []any{new(value), new(float64), new(string)} {
			if UnmarshalText(string(data), into) == nil {
				_, err := Marshal(into)
				require.NoError(t, err)
			}
		}
	}, []byte(`{"Text":"weir:base64:_w","Bytes":"AQ==","Ratio":"-Inf","Nested":{"a":[1,"NaN"]}}`),
		[]byte(`{"Window":{"start":"2026-01-01T00:00:00Z","end":"2026-01-01T01:00:00Z"}}`), []byte("NaN"))
}
