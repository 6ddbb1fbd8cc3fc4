package savepoint

import (
	"context"
	"crypto/rand"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

//weir:race
func TestFewerLargeFilesThanSmallOnesAreWrittenAtATime(t *testing.T) {
	for size, want := range map[int]int32{10: maxFiles, 2 * largeFileBytes: maxLargeFiles} {
		synctest.Test(t, func(t *testing.T) {
			s, err := Create(t.TempDir(), NewID(time.Now()))
			require.NoError(t, err)
			value, finish := make([]byte, size), make(chan struct{})
			rand.Read(value)
			var written atomic.Int32
			go func() {
				synctest.Wait()
				assert.Equal(t, want, written.Load())
				close(finish)
			}()
			_, err = WriteEach(t.Context(), make([]int32, maxFiles+1), func(ctx context.Context, partition int32) (File, error) {
				return s.WriteFile(ctx, "topic", partition, func(add func(Record) error) error {
					err := add(Record{Value: value})
					written.Add(1)
					<-finish
					return err
				})
			})
			require.NoError(t, err)
		})
	}
}
