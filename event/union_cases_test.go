package event_test

import (
	"math/big"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/weirstream/weir/event"
)

func TestUnionRejectsFieldsThatWouldBeLost(t *testing.T) {
	type money struct{ cents int64 }
	type base struct{ ID string }
	type nested struct{ Lines map[string][]*money }
	type complete struct {
		base
		At    time.Time
		Sum   *big.Int
		Cache money `json:"-"`
		Next  *complete
	}
	encode := func(e any) error {
		_, err := event.Union(map[string]any{"e": e}).Append(nil, e)
		return err
	}
	require.ErrorContains(t, encode(money{cents: 5}), "field cents of event_test.money is unexported")
	require.ErrorContains(t, encode(&nested{}), "field cents of event_test.money is unexported")
	require.NoError(t, encode(complete{base: base{ID: "1"}}))
}
