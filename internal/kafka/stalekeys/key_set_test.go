package stalekeys

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestKeySetHoldsMoreKeysThanItsMemory(t *testing.T) {
	const limit = 20 * KeyOverhead
	dir := t.TempDir()
	s, want, random := newKeySet(dir, limit), map[string]bool{}, rand.New(rand.NewPCG(1, 1))
	defer s.close()
	for range 10_000 {
		key, isMember := strings.TrimPrefix(fmt.Sprint(random.IntN(2000)), "0"), random.IntN(3) > 0
		require.NoError(t, s.set([]byte(key), isMember))
		require.LessOrEqual(t, len(s.keys), limit/KeyOverhead)
		if want[key] = true; !isMember {
			delete(want, key)
		}
	}
	got := map[string]bool{}
	require.NoError(t, s.each(t.Context(), func(key string) error {
		if got[key] {
			return errors.New("repeated key " + key)
		}
		got[key] = true
		return nil
	}))
	require.Equal(t, want, got)
	names, err := os.ReadDir(dir)
	require.NoError(t, err)
	require.Empty(t, names)
}

func TestKeySetNamesTheRemedyWithoutAWritableDirectory(t *testing.T) {
	dir := t.TempDir()
	fill := func() error {
		s := newKeySet(filepath.Join(dir, "state"), 1)
		defer s.close()
		return errors.Join(s.set([]byte("a"), true), s.set([]byte("b"), true))
	}
	t.Setenv("TMPDIR", filepath.Join(dir, "missing"))
	require.ErrorContains(t, fill(), "set TMPDIR")
	t.Setenv("TMPDIR", dir)
	require.NoError(t, fill())
}
