package sagas_test

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestRetryAndSkipSelectManySagas(t *testing.T) {
	t.Parallel()
	s := newShop(t, map[string]Order{
		"a": {Fail: 1, Note: " in Oslo"}, "b": {Fail: 1, Note: " in Oslo"}, "c": {Fail: 9, Note: " in Rome"}, "d": {Fail: 9, Note: " in Rome"},
		"e": {Fail: 9},
	})
	s.await("list JOB --stuck", "bank is down", 5)
	s.await("list JOB --stuck --step charge --reason-contains Rome", "bank is down", 2)
	for _, c := range [][2]string{
		{"retry JOB a --step charge", "error: --step and --reason-contains select among all stuck sagas; use them with --all"},
		{"skip JOB --all --step= --yes", "error: --step is empty"},
		{"retry JOB --all --step reserve", "Retries requested: 0.\n"},
		{"retry JOB --all --tenant acme", "Retries requested: 0.\n"},
		{"skip JOB --all --step reserve --reason-contains Rome", "Skips requested: 0.\n"},
		{"skip JOB --all", "checkout: step charge: 5 stuck\nContinue these sagas, 5 in all, as if their steps had succeeded? [y/N] \n" +
			"error: not confirmed"},
		{"retry JOB --all --reason-contains Oslo", "Retries requested: 2.\n"},
		{"skip JOB --all --step charge --reason-contains Rome --yes", "checkout: step charge: 2 stuck\nSkips requested: 2.\n"},
	} {
		require.Contains(t, s.run(c[0]), c[1], c[0])
	}
	s.await("list JOB --all", " completed ", 4)
	require.Contains(t, s.run("list JOB --stuck"), "checkout e running, stuck")
}
