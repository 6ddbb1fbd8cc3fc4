package shape_test

import (
	"bytes"
	"fmt"
	"math/big"
	"reflect"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/weirstream/weir/internal/data/shape"
	"github.com/weirstream/weir/serde"
)

func packed[T any]() shape.Shape { return shape.Of(reflect.TypeFor[T](), serde.MsgPack[T]()) }
func asJSON[T any]() shape.Shape { return shape.Of(reflect.TypeFor[T](), serde.JSON[T]()) }

type (
	Line  struct{ Price int64 }
	order struct {
		ID    string
		Lines []Line
	}
	tree    struct{ Kids []tree }
	aliased struct {
		Cost int64 `msgpack:"Cost,alias:Price"`
	}
)

func TestCompareFindsChangedFields(t *testing.T) {
	upcast := serde.Upcast(serde.JSON[order](), func([]byte) (int, error) { return 1, nil })
	for name, test := range map[string]struct {
		stored, current shape.Shape
		want            string
	}{
		"the same":  {packed[order](), packed[*order](), "[]"},
		"recursive": {packed[tree](), packed[tree](), "[]"},
		"renamed":   {packed[Line](), packed[struct{ Cost int64 }](), "[field Price was removed or renamed field Cost is new]"},
		"tagged": {packed[Line](), packed[struct {
			Cost int32 `msgpack:"Price"`
		}](), "[]"},
		"JSON tag": {asJSON[Line](), asJSON[struct {
			Price int64 `json:"price" msgpack:"Price"`
		}](), "[field Price was removed or renamed field price is new]"},
		"alias":    {packed[Line](), packed[aliased](), "[field Price is read through an alias and written under another name]"},
		"embedded": {packed[Line](), packed[struct{ Line }](), "[]"},
		"nested": {packed[order](), packed[struct {
			ID    string
			Lines []struct{ Price string }
		}](), "[field Lines[].Price is now text but was integer]"},
		"map values": {packed[map[string]Line](), packed[map[string]struct{}](), "[field [].Price was removed or renamed]"},
		"reordered": {packed[order](), packed[struct {
			Lines []Line
			ID    string
		}](), "[the type has its fields in another order]"},
		"time":           {packed[Line](), packed[struct{ Price time.Time }](), "[field Price is now time but was integer]"},
		"decodes itself": {packed[Line](), packed[struct{ Price *big.Int }](), "[]"},
		"upcast":         {asJSON[Line](), shape.Of(reflect.TypeFor[order](), upcast), "[]"},
	} {
		require.Equal(t, test.want, fmt.Sprint(shape.Compare(test.stored, test.current)), name)
	}
}

// The verdict on a key type must agree with the bytes that its serde writes.
func TestChangesBytesAgreesWithEncoder(t *testing.T) {
	type key struct{ ID string }
	type number struct {
		ID string
		N  int `json:",omitempty" msgpack:",omitempty"`
	}
	type zeroNumber struct {
		ID string
		N  int `json:",omitzero" msgpack:",omitzero"`
	}
	type writtenNumber struct {
		ID string
		N  int
	}
	type instant struct {
		ID string
		At time.Time `json:",omitempty" msgpack:",omitempty"`
	}
	type zeroInstant struct {
		ID string
		At time.Time `json:",omitzero" msgpack:",omitzero"`
	}
	type array struct {
		ID   string
		UUID [16]byte `json:",omitempty" msgpack:",omitempty"`
	}
	type nested struct {
		ID      string
		Line    Line  `json:",omitempty" msgpack:",omitempty"`
		Pointer *Line `json:",omitempty" msgpack:",omitempty"`
	}
	requireAgreement[key, number](t)
	requireAgreement[key, zeroNumber](t)
	requireAgreement[key, instant](t)
	requireAgreement[key, zeroInstant](t)
	requireAgreement[key, array](t)
	requireAgreement[key, nested](t)
	requireAgreement[number, writtenNumber](t)
	requireAgreement[writtenNumber, number](t)
	requireAgreement[number, zeroNumber](t)
}

func requireAgreement[Old, New any](t *testing.T) {
	check := func(before serde.Serde[Old], after serde.Serde[New]) {
		old, err := before.Append(nil, *new(Old))
		require.NoError(t, err)
		now, err := after.Append(nil, *new(New))
		require.NoError(t, err)
		differences := shape.Compare(shape.Of(reflect.TypeFor[Old](), before), shape.Of(reflect.TypeFor[New](), after))
		require.Equal(t, !bytes.Equal(old, now), slices.ContainsFunc(differences, shape.Difference.ChangesBytes),
			"%T to %T: %q and %q", *new(Old), *new(New), old, now)
	}
	check(serde.JSON[Old](), serde.JSON[New]())
	check(serde.MsgPack[Old](), serde.MsgPack[New]())
}

// Rows that were not rewritten keep their old fields.
func TestMergeRemembersFieldsOfOldRows(t *testing.T) {
	dropped := shape.Merge(packed[Line](), packed[struct{}]())
	require.Empty(t, shape.Compare(dropped, packed[struct{}]()))
	require.Equal(t, "[field Price is now text but was integer]", fmt.Sprint(shape.Compare(dropped, packed[struct{ Price string }]())))
	require.Equal(t, dropped, shape.Merge(dropped, packed[struct{}]()))

	renamed := shape.Merge(packed[Line](), packed[aliased]())
	require.Empty(t, shape.Compare(renamed, packed[aliased]()))
	require.Equal(t, "[field Price was removed or renamed]", fmt.Sprint(shape.Compare(renamed, packed[struct{ Cost int64 }]())))
}

type pair[T any] struct{ A, B, C, D T }

func TestShapeOfHugeTypeIsLimited(t *testing.T) {
	var count func([]shape.Field) int
	count = func(fields []shape.Field) (n int) {
		for _, f := range fields {
			n += 1 + count(f.Fields)
		}
		return n
	}
	s := packed[pair[pair[pair[pair[pair[pair[bool]]]]]]]()
	require.Equal(t, 4+16+64+256, count(s.Fields))
}
