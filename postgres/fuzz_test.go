package postgres

import (
	"fmt"
	"math/big"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/weirstream/weir/internal/test/kit/fuzztest"
)

func FuzzDecimalsAndNames(f *testing.F) {
	fuzztest.Decoder(f, func(t *testing.T, data []byte) {
		text := string(data)
		if !strings.Contains(text, "\x00") { // pgx removes it from identifiers
			name := parseTable(text)
			require.Equal(t, name, parseTable(name.quoted()))
		}
		const maxPlaces = 1000 // big.Rat expands the exponent
		d, ok := parseDecimal(text)
		if !ok || d.digits == "" || max(d.places, -d.places) > maxPlaces {
			return
		}
		want, ok := new(big.Rat).SetString(strings.TrimLeft(strings.TrimSpace(text), "+-"))
		require.True(t, ok)
		got, _ := new(big.Rat).SetString(fmt.Sprintf("%se%d", d.digits, -d.places))
		require.Equal(t, want.String(), got.String())
		if plainNumber.MatchString(text) {
			for _, scale := range []int{-2, 0, 2} {
				require.Equal(t, d.places > scale, isRounded(text, scale), "scale %d", scale)
			}
		}
	}, []byte(" -012.50e-3"), []byte("1200"), []byte("0.125"), []byte("1E2147483647"), []byte(`sales."my.""table"`))
}
