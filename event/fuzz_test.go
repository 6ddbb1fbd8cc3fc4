package event_test

import (
	"testing"

	"github.com/weirstream/weir/internal/test/kit/fuzztest"
)

func FuzzUnion(f *testing.F) {
	seed, _ := changes.Append(nil, paid{}) // other tests check the encoding
	fuzztest.Decoder(f, func(_ *testing.T, data []byte) { _, _ = changes.Decode(data) }, seed)
}
