package inspect

import (
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
)

func TestFormerInputsWithoutOffsetsAreDropped(t *testing.T) {
	at := func(offset int64) kadm.OffsetResponse { return kadm.OffsetResponse{Offset: kadm.Offset{At: offset}} }
	offsets := kadm.OffsetResponses{"read": {0: at(-1)}, "former": {0: at(-1), 1: at(-1)}, "committed": {0: at(0), 1: at(-1)}}
	dropFormerInputs(offsets, []string{"read"}, nil)
	require.Equal(t, kadm.OffsetResponses{"read": {0: at(-1)}, "committed": {0: at(0)}}, offsets)
}
