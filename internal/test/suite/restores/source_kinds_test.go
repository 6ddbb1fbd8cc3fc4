package restores

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/weirstream/weir/internal/test/kit/kafkatest"
)

func TestPatternSourceIsRestoredAndSplit(t *testing.T) {
	t.Parallel()
	w := newWorld(t, embedded(t))
	w.release.Pattern = true
	w.pay(0, 3)
	w.catchUp(w.release)
	w.deleteProcessedInput()
	saved := w.take()
	w.grow(6)
	w.restore(options{Savepoint: saved})
	w.pay(3, 5)
	w.finish()
}

// The records that the bad release wrote to the topic must be skipped, or they would add to the regenerated ones.
func TestTopicThatTheJobWritesAndReadsResumesAtItsEnd(t *testing.T) {
	t.Parallel()
	w := newWorld(t, embedded(t))
	w.release.Feedback, w.release.NoWindows = true, true
	kafkatest.CreateTopic(t, w.addrs, w.release.Output+"-booked", 3, map[string]string{"retention.ms": "-1"})
	w.pay(0, 3)
	w.catchUp(w.release)
	w.accept()
	saved := w.take()
	w.runBadRelease()
	require.Contains(t, w.restore(options{Savepoint: saved, ReplayOutputs: true}), "resumes at the present end")
	w.catchUp(w.release)
	w.finish()

	before := len(w.payments)
	w.pay(5, 6)
	w.crashWithRecordsInFlight(len(w.payments) - before)
	w.refused(options{Savepoint: w.take()}, "had unread records at the savepoint")
}
