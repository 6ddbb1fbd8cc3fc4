package main

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
)

func TestAdmissionFollowsTheLoad(t *testing.T) {
	for threadsPerPackage, want := range map[int]int{0: 5, 1: 4, 10: 2} {
		synctest.Test(t, func(t *testing.T) {
			a := &admission{cores: 2, limit: 5}
			a.runnable = func() int { return threadsPerPackage * int(a.running.Load()) }
			admitted := func() (n int) {
				ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
				defer cancel()
				for a.enter(ctx) == nil {
					n++
				}
				return n
			}
			require.Equal(t, want, admitted())
			a.leave()
			require.Equal(t, 1, admitted())
		})
	}
}
