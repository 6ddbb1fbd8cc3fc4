//go:build unix

package spill

import (
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestPoolSpillsAfterAProbeWithTooManyOpenFiles(t *testing.T) {
	p := newPool(t, 0)
	var limit syscall.Rlimit
	require.NoError(t, syscall.Getrlimit(syscall.RLIMIT_NOFILE, &limit))
	require.NoError(t, syscall.Setrlimit(syscall.RLIMIT_NOFILE, &syscall.Rlimit{Max: limit.Max}))
	err := p.ProbeFile()
	require.NoError(t, syscall.Setrlimit(syscall.RLIMIT_NOFILE, &limit))
	require.NoError(t, err)

	for range 2 {
		require.NoError(t, p.NewQueue().Push([]byte("entry")))
	}
	require.Positive(t, p.Spilled())
	require.False(t, p.IsFull())
}
