package saga

import (
	"testing"

	"github.com/weirstream/weir/internal/test/kit/fuzztest"
)

func FuzzReplyMessage(f *testing.F) {
	fuzztest.Decoder(f, func(_ *testing.T, data []byte) { _, _ = decodeMessage(data) },
		[]byte(`{"action":"cancel","reason":"late"}`), []byte(`{"command":"a/1","outcome":"failed","error":"no","data":{"n":1}}`))
}
