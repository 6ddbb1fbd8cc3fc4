package main

import (
	"go/format"
	"testing"

	"github.com/stretchr/testify/require"
)

// Every mistake can still be made.
func TestMistakesFitTheSources(t *testing.T) {
	all, err := parse(text + matrixText)
	require.NoError(t, err)
	require.GreaterOrEqual(t, len(all), 10)
	changed, err := sources("../../../..", all)
	require.NoError(t, err)
	for file, src := range changed {
		_, err := format.Source([]byte(src))
		require.NoError(t, err, file)
	}
}
