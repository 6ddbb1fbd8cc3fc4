package releasecheck

import (
	"encoding/json"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/weirstream/weir/internal/storage/inventory"
	"github.com/weirstream/weir/internal/test/kit/fuzztest"
)

func FuzzInventory(f *testing.F) {
	want := map[string]inventory.Topic{"t": {Role: inventory.Changelog, Store: "s", Pieces: map[string]inventory.Piece{"p": {Kind: "map"}}}}
	fuzztest.Decoder(f, func(t *testing.T, data []byte) {
		inv := new(inventory.Inventory)
		if json.Unmarshal(data, inv) != nil {
			return
		}
		inv, _ = Reconcile(inv, want, map[string]string{"t": "id"})
		inv, _, _ = inv.RecordUsage(want, nil, func(string) bool { return false }, time.Unix(0, 0))
		require.Equal(t, []string{"t"}, inv.Names())
	}, []byte(`{"layout":1,"topics":null}`), []byte(`{"layout":1,"read":3,"inputs":["in"],"topics":{"t":{"id":"id","format":1,`+
		`"role":"changelog","pieces":{"p":{"kind":"map"}},"unused":"2026-01-01T00:00:00Z"}}}`))
}
