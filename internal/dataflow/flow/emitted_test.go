package flow

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
)

// What many updates take is told from some of them, and what happens between them does not count.
func TestEmitted(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var e Emitted
		require.Zero(t, e.Take())
		for _, n := range []int{1, 3, 1000} {
			for range n {
				<-time.After(time.Second) // as to encode a large row
				began := e.Begin()
				<-time.After(10 * time.Millisecond)
				e.End(began)
			}
			require.Equal(t, time.Duration(n)*10*time.Millisecond, e.Take())
			require.Zero(t, e.Take())
		}
	})
}
