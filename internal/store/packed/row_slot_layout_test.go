package packed

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestSlotRoundTrip(t *testing.T) {
	for _, keys := range []int{0, 1, 127, 128, 1000} {
		for _, rows := range []int{0, 1, 127, 128, 3000} {
			key, row := string(make([]byte, keys)), make([]byte, rows)
			slot := make([]byte, slotSize(key, row))
			setKey(slot, key)
			setRow(slot, row)
			k, r := splitSlot(slot)
			require.Len(t, k, keys)
			require.Len(t, r, rows)
		}
	}
}
