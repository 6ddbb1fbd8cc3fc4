package expr

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/weirstream/weir/streamsql/internal/value"
)

// partsOf builds expressions of the text column $1, and moves that to the first place.
func partsOf(t *testing.T, texts ...string) (parts []*Expr) {
	for _, text := range texts {
		e, err := build(text)
		require.NoError(t, err)
		parts = append(parts, e.OnFirstColumn())
	}
	return parts
}

func reduce(t *testing.T, v value.Value, parts []*Expr) value.Value {
	reduced, err := Reducer(Column(0, typeOf(value.Text)), parts)(value.Row{v})
	require.NoError(t, err)
	return reduced
}

var longText = value.NewText(strings.Repeat("ab", 100))

// Deployed jobs have stored such values, and must compute them again to retract their rows.
func TestReducedValuesAreStable(t *testing.T) {
	length := partsOf(t, `(length $1)`)
	require.Equal(t, value.NewJSONB(`"AgPG9J3UhMD+w5UBApAD"`), reduce(t, longText, length))
	require.NotEqual(t, value.Text, reduce(t, value.NewText(strings.Repeat("a", 64)), length).Kind())
	for _, whole := range []value.Value{null, value.NewText(strings.Repeat("a", 63))} {
		require.Equal(t, whole, reduce(t, whole, length))
	}
	require.Equal(t, longText, reduce(t, longText, partsOf(t, `(upper $1)`)), "the result is as long")
	require.Equal(t, longText, reduce(t, longText, partsOf(t, `(bigint $1)`)), "the error needs the whole value")
}

func TestReducedValueHasTheResultsAndErrorsOfTheWholeOne(t *testing.T) {
	parts := partsOf(t, `(length $1)`, `(bigint (left $1 3))`, `(/ (length $1) (strpos $1 'z'))`, `(nullif (left $1 1) 'a')`)
	reduced := reduce(t, longText, parts)
	require.NotEqual(t, longText, reduced)
	for i, part := range parts {
		want, wantErr := Compile(part)(value.Row{longText})
		got, err := Compile(part.AsPart())(value.Row{reduced})
		require.Equal(t, wantErr, err, part)
		require.Equal(t, want, got, part)
		require.Equal(t, reduce(t, longText, parts[i:]), reduce(t, reduced, parts[i:]), "a store downstream gets the same row from both")
	}
	_, err := Compile(partsOf(t, `(left $1 9)`)[0].AsPart())(value.Row{reduced})
	require.ErrorIs(t, err, errPartIsMissing)
}
