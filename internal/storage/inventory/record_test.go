package inventory

import (
	"encoding/json"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestRestoreRaisesLayout(t *testing.T) {
	require.Equal(t, 1, layoutOf(&Inventory{}))
	for _, c := range []Control{{Restoring: &Restore{Savepoint: "id"}}, {Generation: 1}} {
		inv := &Inventory{Control: c}
		inv.Layout = layoutOf(inv)
		require.Equal(t, 2, inv.Layout)
		encoded, err := json.Marshal(inv)
		require.NoError(t, err)
		decoded, err := decode("inventory", encoded)
		require.NoError(t, err)
		require.Equal(t, c, decoded.Control)
	}
}
