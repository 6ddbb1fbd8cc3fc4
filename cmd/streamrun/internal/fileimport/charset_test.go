package fileimport

import (
	"io"
	"strings"
	"testing"
	"testing/iotest"

	"github.com/stretchr/testify/require"
)

func TestMultibyteRunesAcrossBufferBoundaries(t *testing.T) {
	want := strings.Repeat("aéë€😀\n", 20_000)
	for _, r := range []io.Reader{strings.NewReader(want), iotest.OneByteReader(strings.NewReader(want))} {
		got, err := io.ReadAll(toUTF8(r, ""))
		require.NoError(t, err)
		require.Equal(t, want, string(got))
	}
	c := &utf8Validator{line: 1}
	dst := make([]byte, 2)
	n, read, err := c.Transform(dst, []byte("a€"), true)
	require.Equal(t, []int{1, 1}, []int{n, read})
	require.ErrorContains(t, err, "short destination buffer", "the rune is valid but does not fit in dst")

	_, err = io.ReadAll(toUTF8(strings.NewReader(want+"x\xe2"), ""))
	require.ErrorContains(t, err, `line 20001: `)
}
