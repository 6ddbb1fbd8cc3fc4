package dlq

import (
	"bytes"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/internal/dataflow/flow"
	"github.com/weirstream/weir/internal/test/kit/fuzztest"
)

// The input is a record's headers, one key=value per line.
func FuzzDeadLetter(f *testing.F) {
	fuzztest.Decoder(f, func(t *testing.T, data []byte) {
		if id, err := ParseID(string(data)); err == nil {
			again, err := ParseID(id.String())
			require.NoError(t, err)
			require.Equal(t, id, again)
		}
		r := &kgo.Record{Offset: 9}
		for line := range bytes.SplitSeq(data, []byte("\n")) {
			key, value, _ := bytes.Cut(line, []byte("="))
			r.Headers = append(r.Headers, kgo.RecordHeader{Key: string(key), Value: value})
		}
		require.NotEmpty(t, Parse(r).Origin.String())
		counts := tally{lastTracked: 3, untracked: 5}
		counts.read(r)
		require.True(t, 0 <= counts.untracked && counts.untracked <= 6, "%d open dead letters", counts.untracked)
	},
		[]byte("0:17"),
		[]byte(flow.HeaderTopic+"=in\n"+flow.HeaderOffset+"=7\n"+flow.HeaderTime+"=-1\n"+flow.HeaderAttempts+"=2"),
		[]byte(flow.HeaderOmitted+`={"format":1,"topic":"in","bytes":5,"digest":7}`),
		[]byte(markHeader+"=purged\n"+offsetsHeader+"=3,5-9223372036854775807"))
}
