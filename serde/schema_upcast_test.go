package serde_test

import (
	"bytes"
	"encoding/binary"
	"errors"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/weirstream/weir/serde"
)

// versioned returns a serde for a version byte followed by a number of one, two or four bytes (versions 1 to 3).
func versioned(ups ...serde.Upcaster) serde.Serde[[]byte] {
	return serde.Upcast(serde.Bytes, func(b []byte) (int, error) {
		if len(b) == 0 {
			return 0, errors.New("it is empty")
		}
		return int(b[0]), nil
	}, ups...)
}

func widen(to byte) serde.Upcaster {
	return func(old []byte) ([]byte, error) {
		if len(old) == 1 {
			return nil, errors.New("no number")
		}
		if old[1] == 0xff {
			panic("unheard of")
		}
		old[0] = to
		return append(old[:1], append(make([]byte, len(old)-1), old[1:]...)...), nil
	}
}

func TestUpcast(t *testing.T) {
	s := versioned(widen(2), widen(3))
	for _, c := range []struct{ in, want, err string }{
		{"\x01\x07", "\x03\x00\x00\x00\x07", ""},
		{"\x02\x00\x07", "\x03\x00\x00\x00\x07", ""},
		{"\x03\x00\x00\x00\x07", "\x03\x00\x00\x00\x07", ""},
		{"\x04", "", "has version 4; this program reads versions 1 to 3"},
		{"\x00", "", "has version 0; this program reads versions 1 to 3"},
		{"", "", "cannot determine the version of a 0-byte event of type []uint8: it is empty"},
		{"\x02", "", "to version 3 from 2: no number"},
		{"\x01\xff", "", "panic: unheard of"},
	} {
		src := []byte(c.in)
		got, err := s.Decode(src)
		require.Equal(t, c.in, string(src), "Decode modified its input")
		if c.err != "" {
			require.ErrorContains(t, err, c.err)
			continue
		}
		require.NoError(t, err)
		require.Equal(t, c.want, string(got))
	}
	out, err := s.Append([]byte("before "), []byte{3, 0, 0, 0, 1})
	require.NoError(t, err)
	require.True(t, bytes.HasPrefix(out, []byte("before \x03")))
	require.EqualValues(t, 1, binary.BigEndian.Uint32(out[len(out)-4:]))
	out, err = s.Append([]byte("before "), []byte{2, 0, 1})
	require.ErrorContains(t, err, "the event has version 2, want 3")
	require.Equal(t, "before ", string(out))
	_, err = versioned(widen(1)).Decode([]byte{1, 7})
	require.ErrorContains(t, err, "did not produce the latest version: the event has version 1, want 2")
}

// Adding Upcast must keep the store descriptor unchanged, and must be rejected for keys.
func TestUpcastInState(t *testing.T) {
	s := versioned(widen(2))
	require.Equal(t, serde.Describe(serde.Bytes), serde.Describe(s))
	require.False(t, serde.Canonical(s))
	require.False(t, serde.Total(s))
	require.ErrorContains(t, serde.CheckKey(s), "different schema versions of the same key would encode to different bytes")
}
