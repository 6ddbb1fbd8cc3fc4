package serde_test

import (
	"math/big"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/weirstream/weir/serde"
)

func TestLosslessRejectsMapValuesThatJSONWouldLose(t *testing.T) {
	type account struct{ Balance big.Int }
	_, err := serde.Lossless(serde.JSON[map[string]account]()).Append(nil, map[string]account{"a": {*big.NewInt(5)}})
	require.ErrorContains(t, err, "use *big.Int")

	encoded, err := serde.Lossless(serde.JSON[map[string]*account]()).Append(nil, map[string]*account{"a": {*big.NewInt(5)}})
	require.NoError(t, err)
	require.JSONEq(t, `{"a":{"Balance":5}}`, string(encoded))
}
