package route

import (
	"bytes"
	"encoding/hex"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/vmihailenco/msgpack/v5"

	"github.com/weirstream/weir/internal/query"
	"github.com/weirstream/weir/internal/store"
	"github.com/weirstream/weir/internal/test/kit/fuzztest"
)

// Messages as all releases write them.
const (
	goldenRequest = "84a3417070a3617070a8496e7374616e6365a26931a9506172746974696f6ed200000007a7526571756573748ca553746f7265a173a44b" +
		"696e64cc05a34b6579c4016ba55069656365a170a446726f6dc40161a2546fc4017aa55374617274d3fffffffffffffffba3456e64d300" +
		"00000000000006a54c696d697409a450616765c400a55374616c65d30000000df8475800a541667465729183a5546f706963a2696ea950" +
		"6172746974696f6ed200000003a64f6666736574d30000000000000004"
	goldenReply = "86a4526f77739195c4016bd30000000000000001d30000000000000002c40176d30000000000000003a44e657874c400a441734f66d300" +
		"00000000000004a957617465726d61726bd3fffffffffffffffba750726f626c656dcc07a454657874a174"
)

func fromHex(t testing.TB, text string) []byte {
	b, err := hex.DecodeString(text)
	require.NoError(t, err)
	return b
}

func TestMessagesMatchReleasedBytes(t *testing.T) {
	check := func(golden string, message, decoded any) {
		b, err := msgpack.Marshal(message)
		require.NoError(t, err)
		require.Equal(t, golden, hex.EncodeToString(b))
		require.NoError(t, decode(fromHex(t, golden), decoded))
		require.Equal(t, message, decoded)
	}
	check(goldenRequest, &request{App: "app", Instance: "i1", Partition: 7, Request: query.Request{
		Store: "s", Kind: query.Entries, Key: []byte("k"), Piece: "p", From: []byte("a"), To: []byte("z"), Start: -5, End: 6, Limit: 9,
		Page: []byte{}, Stale: time.Minute, After: []query.Offset{{Topic: "in", Partition: 3, Offset: 4}},
	}}, &request{})
	check(goldenReply, &reply{
		Rows: []row{{Key: []byte("k"), Start: 1, End: 2, Value: []byte("v"), Time: 3}},
		Next: []byte{}, AsOf: 4, Watermark: -5, Problem: codeWrongPeer, Text: "t",
	}, &reply{})
	require.Equal(t, []errorCode{0, 1, 2, 3, 4, 5, 6, 7},
		[]errorCode{codeOK, codeFailed, codeNotLocal, codeNotReady, codeUnknownStore, codeRejected, codeBusy, codeWrongPeer})
	require.Equal(t, []query.Kind{0, 1, 2, 3, 4, 5, 6},
		[]query.Kind{query.Get, query.Range, query.Windows, query.All, query.Versions, query.Entries, query.TaskEntries})
}

const (
	truncatedRequest = "\x81\xa7Request\x81\xa5After\xdd\xff\xff\xff\xff"
	truncatedReply   = "\x81\xa4Rows\xdd\xff\xff\xff\xff"
)

// post returns the reply of an instance to a request body.
func post(t *testing.T, body []byte) (got reply) {
	w := httptest.NewRecorder()
	Handler("app", "i1", failingHolder{}, 1).ServeHTTP(w, httptest.NewRequest(http.MethodPost, Path, bytes.NewReader(body)))
	require.NoError(t, decode(w.Body.Bytes(), &got))
	return got
}

func TestRequestLimits(t *testing.T) {
	for _, c := range []struct{ body, want string }{
		{truncatedRequest, "declared length 4294967295 exceeds"},
		{"\x81\xa7Request\x81\xa3Key\xc6\x7f\xff\xff\xff", "declared length 2147483647 exceeds"},
		{"\x81\xa1X" + strings.Repeat("\x91", 1<<20) + "\xc0", "nested deeper than 16"},
		{"\x81\xa7Request\x81\xa5After\xdd\x00\x10\x00\x00" + strings.Repeat("\xc0", 1<<20), "more than 100000 array elements"},
		{"\x81\xa1X\xc9\x7f\xff\xff\xff\x01", "extension"},
		{"\x80\x80", "1 unexpected bytes follow"},
		{strings.Repeat("\x00", maxRequestBytes+1), "too large"},
	} {
		require.Contains(t, post(t, []byte(c.body)).Text, c.want)
	}
}

func TestReplyLimits(t *testing.T) {
	require.ErrorContains(t, decode([]byte(truncatedReply), &reply{}), "declared length")
	largest, err := msgpack.Marshal(reply{Rows: make([]row, store.MaxSelected)})
	require.NoError(t, err)
	require.NoError(t, decode(largest, &reply{}))
}

func FuzzRequest(f *testing.F) {
	fuzztest.Decoder(f, func(t *testing.T, data []byte) {
		require.NotEqual(t, codeOK, post(t, data).Problem)
	}, fromHex(f, goldenRequest), []byte(truncatedRequest))
}

func FuzzReply(f *testing.F) {
	fuzztest.Decoder(f, func(t *testing.T, data []byte) {
		var r reply
		if decode(data, &r) == nil {
			_, err := r.result()
			require.Equal(t, r.Problem != codeOK, err != nil)
		}
	}, fromHex(f, goldenReply), []byte(truncatedReply))
}
