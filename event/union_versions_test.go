package event_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/weirstream/weir/event"
	"github.com/weirstream/weir/serde"
)

func encode(t *testing.T, s serde.Serde[change], value change) string {
	t.Helper()
	payload, err := s.Append(nil, value)
	require.NoError(t, err)
	return string(payload)
}

func requireDecodes(t *testing.T, s serde.Serde[change], payload string, want change) {
	t.Helper()
	got, err := s.Decode([]byte(payload))
	require.NoError(t, err, payload)
	require.Equal(t, want, got, payload)
}

func TestPreviousReleaseReadsTypesThatAnUpcasterDoesNotName(t *testing.T) {
	type paidV1 struct{ Amount int64 }
	type refundedV1 struct{ Amount int64 }
	type refunded struct{ Sum int64 }
	up := []serde.Upcaster{event.ForType("paid", replacing("Amount", "Cents")), event.ForType("refunded", replacing("Amount", "Sum"))}
	first := event.Union(map[string]change{"paid": paidV1{}, "refunded": refundedV1{}, "closed": closed{}})
	second := event.Union(map[string]change{"paid": paid{}, "refunded": refundedV1{}, "closed": closed{}}, up[0])
	third := event.Union(map[string]change{"paid": paid{}, "refunded": refunded{}, "closed": closed{}}, up...)

	requireDecodes(t, first, encode(t, second, refundedV1{5}), refundedV1{5})
	requireDecodes(t, first, encode(t, third, closed{}), closed{})
	requireDecodes(t, second, encode(t, third, paid{5}), paid{5})

	_, err := first.Decode([]byte(encode(t, second, paid{5})))
	require.ErrorContains(t, err, `type "paid" has schema version 2; this program reads version 1`)
	_, err = second.Decode([]byte(encode(t, third, refunded{5})))
	require.ErrorContains(t, err, "has version 3; this program reads versions 1 to 2")

	requireDecodes(t, third, encode(t, first, paidV1{5}), paid{5})
	requireDecodes(t, third, encode(t, second, refundedV1{5}), refunded{5})
}

func TestUnionWritesEachTypeWithTheVersionOfItsLastUpcaster(t *testing.T) {
	all, onlyPaid := replacing("a", "a"), event.ForType("paid", replacing("a", "a"))
	wrapped := func(old []byte) ([]byte, error) { return onlyPaid(old) }
	for _, c := range []struct {
		up           []serde.Upcaster
		paid, closed int
	}{
		{[]serde.Upcaster{onlyPaid}, 2, 1},
		{[]serde.Upcaster{all, onlyPaid}, 3, 2},
		{[]serde.Upcaster{onlyPaid, all}, 3, 3},
		{[]serde.Upcaster{wrapped}, 2, 2},
	} {
		s := event.Union(map[string]change{"paid": paid{}, "closed": closed{}}, c.up...)
		for value, want := range map[change]int{paid{5}: c.paid, closed{}: c.closed} {
			payload := encode(t, s, value)
			_, schema, err := event.Peek([]byte(payload))
			require.NoError(t, err)
			require.Equal(t, want, schema, payload)
			requireDecodes(t, s, payload, value)
		}
	}
}

func TestForTypeReadsEventsWrittenWithOneVersionForAllTypes(t *testing.T) {
	cases, up := map[string]change{"paid": paid{}, "closed": closed{}}, replacing("Amount", "Cents")
	shared, typed := event.Union(cases, up), event.Union(cases, event.ForType("paid", up))
	for _, value := range []change{paid{5}, closed{}} {
		requireDecodes(t, typed, encode(t, shared, value), value)
		requireDecodes(t, shared, encode(t, typed, value), value)
	}
}

// Each release reads what the next one writes, so every step can be rolled back.
func TestTypeIsReplacedInThreeReleases(t *testing.T) {
	type charged struct{ Amount int64 }
	before := event.Union(map[string]change{"charged": charged{}})
	both := event.Union(map[string]change{"charged": charged{}, "paid": paid{}})
	after := event.Union(map[string]change{"paid": paid{}}, event.ForType("charged", replacing(`charged","Amount`, `paid","Cents`)))
	requireDecodes(t, before, encode(t, both, charged{5}), charged{5})
	requireDecodes(t, both, encode(t, after, paid{5}), paid{5})
	requireDecodes(t, after, encode(t, before, charged{5}), paid{5})
}
