package pgtest

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestStandbySwitchover(t *testing.T) {
	primary := Start(t)
	standby := primary.Standby(t)
	require.NoError(t, primary.Demote(standby))
	require.NoError(t, standby.Promote())
	standby.Pool(t, "CREATE TABLE t (n int)")
}
