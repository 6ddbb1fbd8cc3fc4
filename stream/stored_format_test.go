package stream

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/weirstream/weir/serde"
)

// These structs are stored by field name. If a name changed, existing state would silently decode that field as zero.
func TestStoredStructsMatchGoldenBytes(t *testing.T) {
	headers := Headers{{Key: "k", Value: []byte("v")}}
	const encodedHeaders = "\xa7Headers\x91\x82\xa3Key\xa1k\xa5Value\xc4\x01v"

	requireStoredAs(t, triggerState{Records: 3, Last: 1000, Changed: true, Ticks: true, Ends: true, Headers: headers},
		"\x86\xa7Records\x03\xa4Last\xcd\x03\xe8\xa7Changed\xc3\xa5Ticks\xc3\xa4Ends\xc3"+encodedHeaders)
	requireStoredAs(t, limiterState{End: 1000, Waits: true, Deleted: true, Headers: headers},
		"\x84\xa3End\xcd\x03\xe8\xa5Waits\xc3\xa7Deleted\xc3"+encodedHeaders)
}

func requireStoredAs[T any](t *testing.T, value T, golden string) {
	t.Helper()
	s, err := valueSerdeOf[T](New("golden"))
	require.NoError(t, err)
	require.Equal(t, "msgpack-map", serde.Describe(s), "the store descriptor must not change")

	encoded, err := s.Append(nil, value)
	require.NoError(t, err)
	require.Equal(t, golden, string(encoded))

	decoded, err := s.Decode([]byte(golden))
	require.NoError(t, err)
	require.Equal(t, value, decoded)
}
