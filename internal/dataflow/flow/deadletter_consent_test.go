package flow

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestConsentAcceptsNoOtherDoubt(t *testing.T) {
	f := Failure{Forced: true}
	f.addDoubt(MayLackMatches.doubt)
	require.True(t, f.accepts(MayLackMatches))
	require.False(t, f.accepts(MayBeDuplicate))
	require.False(t, f.accepts(MayBeOutdated))

	f.addDoubt(MayBeDuplicate.doubt)
	require.True(t, f.accepts(MayLackMatches))
	require.True(t, f.accepts(MayBeDuplicate))
}
