package flow

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
)

// The total is extrapolated from a sample and excludes the time between updates.
func TestEmitted(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var e Emitted
		require.Zero(t, e.Take())
		for _, n := range []int{1, 3, 1000} {
			for range n {
				<-time.After(time.Second) // simulates encoding a large row
				began := e.Begin()
				<-time.After(10 * time.Millisecond)
				e.End(began)
			}
			require.Equal(t, time.Duration(n)*10*time.Millisecond, e.Take())
			require.Zero(t, e.Take())
		}
	})
}
