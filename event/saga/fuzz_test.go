package saga

import (
	"bytes"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/weirstream/weir/internal/test/kit/fuzztest"
	"github.com/weirstream/weir/stream"
)

// The input is tried as a reply, and as the headers of a command with one KEY=VALUE per line.
func FuzzReplyAndCommand(f *testing.F) {
	fuzztest.Decoder(f, func(t *testing.T, data []byte) {
		_, _ = decodeMessage(data)
		var headers stream.Headers
		for line := range bytes.SplitSeq(data, []byte("\n")) {
			key, value, _ := bytes.Cut(line, []byte("="))
			headers = append(headers, stream.Header{Key: string(key), Value: value})
		}
		if c, err := CommandOf(headers); err == nil {
			again, err := CommandOf(c.Headers())
			require.NoError(t, err)
			require.Equal(t, c, again)
		}
	}, []byte(`{"action":"cancel","reason":"late"}`), []byte(`{"command":"a/1","outcome":"failed","error":"no","data":{"n":1}}`),
		[]byte(idHeader+"=a:1\n"+replyToHeader+"=r\n"+attemptHeader+"=2\n"+startedHeader+"=1700000000000\n"+forgottenHeader+"=-1\ntenant=t"))
}

func FuzzDeadlineKey(f *testing.F) {
	fuzztest.Decoder(f, func(t *testing.T, data []byte) {
		if at, id, ok := parseDeadlineKey(string(data)); ok {
			require.Equal(t, string(data), deadlineKey(at, id))
		}
	}, []byte(deadlineKey(1.8e12, "id")), []byte(deadlineKey(-1, "")))
}
