package dlq

import (
	"encoding/json"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func TestOriginWithAnyTimestampHasJSON(t *testing.T) {
	for ms, want := range map[int64]string{
		1772323200000:     `"Time":"2026-03-01T00:00:00Z"`,
		1772323200000000:  `"Time":null,"Timestamp":1772323200000000`,
		-1772323200000000: `"Time":null,"Timestamp":-1772323200000000`,
	} {
		text, err := json.Marshal(Letter{Origin: &Origin{Topic: "in", Offset: 7, Time: time.UnixMilli(ms).UTC()}})
		require.NoError(t, err)
		require.Contains(t, string(text), `"Origin":{"Topic":"in","Partition":0,"Offset":7,`+want+"}")
	}
}
