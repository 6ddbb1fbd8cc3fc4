package main

import (
	"maps"
	"os"
	"testing"
	"testing/fstest"

	"github.com/stretchr/testify/require"
)

const (
	streamType = "package stream; type Stream[V any] struct{}; "
	valueType  = "package state; type Value[T any] struct{}; "
)

// workspace writes a small workspace with some files changed, and returns its directory.
func workspace(t *testing.T, changed map[string]string) string {
	files := map[string]string{
		"go.work":          "go 1.27.0\nuse .\nuse ./s3\n",
		"go.mod":           "module " + rootModule + "\ngo 1.27.0\n",
		"stream/stream.go": streamType + "func (Stream[V]) Map[W any](func(V) W) (s Stream[W]) { return }",
		"internal/a/a.go":  "package a; func Hidden() {}",
		"benchmarks/b.go":  "package benchmarks; const Size = 6",
		"state/state.go":   valueType + "func (*Value[T]) Clear() {}; func (*Value[T]) Evict() {}; func Open() {}",
		"s3/go.mod":        "module " + rootModule + "/s3\ngo 1.27.0\n",
		"s3/s3.go":         "package s3; func Open() {}",
	}
	maps.Copy(files, changed)
	tree := fstest.MapFS{}
	for name, text := range files {
		tree[name] = &fstest.MapFile{Data: []byte(text)}
	}
	dir := t.TempDir()
	require.NoError(t, os.CopyFS(dir, tree))
	return dir
}

func TestCompareRejectsIncompatibleChanges(t *testing.T) {
	for want, changed := range map[string]map[string]string{
		"s3.Open: removed": {"s3/s3.go": "package s3"},
		"Clear: removed":   {"state/state.go": valueType},
		"Value: removed":   {"state/state.go": "package state"},
		"weir/s3: removed": {"go.work": "go 1.27.0\nuse .\n"},
		"Map: removed":     {"stream/stream.go": streamType},
		"Map: changed":     {"stream/stream.go": streamType + "func (Stream[V]) Map[W any](func(W) V) (s Stream[W]) { return }"},
	} {
		require.ErrorContains(t, compare(workspace(t, nil), workspace(t, changed)), want)
	}
}

func TestCompareAcceptsAdditionsAndInternalChanges(t *testing.T) {
	changed := map[string]string{
		"s3/added.go": "package s3; func Added() {}", "internal/a/a.go": "package a", "benchmarks/b.go": "package benchmarks",
		"state/state.go": valueType + "func (*Value[T]) Clear() {}",
	}
	require.NoError(t, compare(workspace(t, nil), workspace(t, changed)))
}
