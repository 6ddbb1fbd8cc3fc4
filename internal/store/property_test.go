package store

import (
	"testing"
	"time"

	"github.com/weirstream/weir/internal/data/windowdef"
)

func TestKeyValueAgainstModel(t *testing.T) {
	runSeeds(t, 600, 120, func(seed uint64) subject { return newKeyValueSubject(seed%3 > 0) })
}

func TestExpiryAgainstModel(t *testing.T) {
	runSeeds(t, 400, 150, func(uint64) subject { return newExpiringSubject() })
}

func TestWindowAgainstModel(t *testing.T) {
	kinds := []windowdef.Fixed{
		windowdef.Tumbling(10 * time.Millisecond).Grace(5 * time.Millisecond),
		windowdef.Hopping(20*time.Millisecond, 7*time.Millisecond),
		windowdef.Tumbling(30 * time.Millisecond).Offset(-4 * time.Millisecond).Grace(25 * time.Millisecond),
	}
	runSeeds(t, 300, 150, func(seed uint64) subject { return newWindowSubject(kinds[seed%uint64(len(kinds))]) },
		"interrupted", "committed while closing", "evicted while closing", "purged", "log purgeable", "opened with segments", "run again")
}

func TestSessionAgainstModel(t *testing.T) {
	kinds := []windowdef.Session{
		windowdef.Gap(5 * time.Millisecond),
		windowdef.Gap(3 * time.Millisecond).Grace(12 * time.Millisecond),
		windowdef.Gap(8 * time.Millisecond).Grace(20 * time.Millisecond),
	}
	runSeeds(t, 400, 150, func(seed uint64) subject { return newSessionSubject(kinds[seed%uint64(len(kinds))]) },
		"interrupted", "committed while closing", "evicted while closing", "purged", "log purgeable", "opened with segments", "run again",
		"reached a closed session")
}
