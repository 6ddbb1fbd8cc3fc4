package main

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestNamesAndLettersSelectTheSameRuns(t *testing.T) {
	plan := func(only string) []runSpec {
		return (&bench{settings: settings{only: only, systems: "weir,kstreams,franz-go"}}).plan()
	}
	for _, w := range workloadNames {
		require.NotEmpty(t, plan(w.name), w.name)
		require.Equal(t, plan(w.letter), plan(w.name))
	}
}
