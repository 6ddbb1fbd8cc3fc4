package worker

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// While records keep coming, commits begin an interval apart.
func TestDue(t *testing.T) {
	const interval = 100 * time.Millisecond
	last := time.UnixMilli(1_000_000) // the last commit was over
	for _, test := range []struct {
		name       string
		took, idle time.Duration // of the last commit; from its end to the first work after it
		want       time.Duration // from the first work
	}{
		{"at once after a quick commit", 10 * time.Millisecond, 0, 90 * time.Millisecond},
		{"soon after it", 10 * time.Millisecond, 20 * time.Millisecond, 90 * time.Millisecond},
		{"after a slow one", 80 * time.Millisecond, 0, 75 * time.Millisecond},
		{"after one that took long", 300 * time.Millisecond, 0, 150 * time.Millisecond},
		{"after silence", 10 * time.Millisecond, 25 * time.Millisecond, interval},
	} {
		w := &Worker{cfg: Config{CommitInterval: interval}, ended: last, took: test.took, began: last.Add(test.idle)}
		require.Equal(t, test.want, w.due().Sub(w.began), test.name)
	}
	w := &Worker{cfg: Config{CommitInterval: interval}, began: last}
	require.Equal(t, interval, w.due().Sub(w.began), "before the first commit")
}
