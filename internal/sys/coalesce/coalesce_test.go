package coalesce

import (
	"context"
	"errors"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

func TestResultIsNeverOlderThanTheCall(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var c Call[time.Time]
		var batches atomic.Int64
		slowClock := func(context.Context) (time.Time, error) {
			batches.Add(1)
			now := time.Now()
			<-time.After(20 * time.Millisecond)
			return now, nil
		}
		var callers sync.WaitGroup
		for i := range 100 {
			callers.Go(func() {
				called := <-time.After(time.Duration(i) * 2 * time.Millisecond)
				got, err := c.Do(t.Context(), slowClock)
				assert.NoError(t, err)
				assert.False(t, got.Before(called))
			})
		}
		callers.Wait()
		require.LessOrEqual(t, batches.Load(), int64(11))
	})
}

func TestBlockedOrFailedKeyAffectsOnlyItsCallers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var g Group[string, int]
		errBad := errors.New("bad")
		length := func(ctx context.Context, key string) (int, error) {
			switch key {
			case "bad":
				return 0, errBad
			case "blocked":
				<-ctx.Done() // the test fails unless this ends with the last caller
			}
			return len(key), nil
		}
		var callers sync.WaitGroup
		for key, want := range map[string]error{"blocked": context.DeadlineExceeded, "bad": errBad, "good": nil} {
			callers.Go(func() {
				ctx, cancel := context.WithTimeout(t.Context(), time.Second)
				defer cancel()
				for range 2 { // the second call needs a new batch while the first is running
					_, err := g.Share(ctx, length, key)
					assert.ErrorIs(t, err, want, key)
				}
			})
		}
		callers.Wait()
	})
}

func TestBatchOutlivesItsFirstCaller(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var c Check
		first, cancel := context.WithCancel(t.Context())
		check := func(ctx context.Context) error {
			cancel()
			<-time.After(time.Second)
			return ctx.Err()
		}
		go func() { assert.ErrorIs(t, c.Do(first, check), context.Canceled) }()
		synctest.Wait()
		require.NoError(t, c.Do(t.Context(), check))
	})
}
