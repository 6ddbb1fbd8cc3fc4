package tablehooks

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/weirstream/weir/internal/test/kit/fuzztest"
)

func FuzzTransactionMark(f *testing.F) {
	fuzztest.Decoder(f, func(t *testing.T, data []byte) {
		m := ParseMark(data)
		if m == nil {
			require.False(t, m.HasOthers())
			return
		}
		var topics []string
		if m.HasPartIn(TopicDigest("orders")) {
			require.True(t, m.HasOthers())
			topics = []string{"orders"}
		}
		again := ParseMark(NewMark(m.Sequence(), m.EndsPart(), topics))
		require.Equal(t, []any{m.Sequence(), m.EndsPart(), topics != nil},
			[]any{again.Sequence(), again.EndsPart(), again.HasPartIn(TopicDigest("orders"))})
	}, NewMark(1<<40, true, []string{"items", "orders"}))
}
