package nats

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/weirstream/weir/internal/test/kit/fuzztest"
)

// The input is two patterns, separated by a space.
func FuzzSubjects(f *testing.F) {
	fuzztest.Decoder(f, func(t *testing.T, data []byte) {
		a, b, _ := strings.Cut(string(data), " ")
		if checkSubject(a, true) != nil || checkSubject(b, true) != nil {
			return
		}
		require.True(t, covers(a, a))
		require.Equal(t, overlaps(a, b), overlaps(b, a))
		if covers(a, b) || checkSubject(b, false) == nil { // b overlaps a only as a whole if it has no wildcard
			require.Equal(t, covers(a, b), overlaps(a, b))
		}
	}, []byte("orders.*.> orders.eu.paid"), []byte("*.a b.*"))
}
