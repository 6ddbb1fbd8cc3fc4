package worker

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// Under continuous load, commits start one commit interval apart.
func TestCommitDueTime(t *testing.T) {
	const interval = 100 * time.Millisecond
	last := time.UnixMilli(1_000_000) // end of the previous commit
	for _, test := range []struct {
		name       string
		took, idle time.Duration // duration of the previous commit; idle time after it
		want       time.Duration // measured from the first processed record
	}{
		{"at once after a quick commit", 10 * time.Millisecond, 0, 90 * time.Millisecond},
		{"shortly after a quick commit", 10 * time.Millisecond, 20 * time.Millisecond, 90 * time.Millisecond},
		{"after a slow commit", 80 * time.Millisecond, 0, 75 * time.Millisecond},
		{"after a commit longer than the interval", 300 * time.Millisecond, 0, 150 * time.Millisecond},
		{"after an idle period", 10 * time.Millisecond, 25 * time.Millisecond, interval},
	} {
		tx := &transaction{cfg: &Config{CommitInterval: interval}, lastCommitEnd: last, lastCommitTook: test.took, began: last.Add(test.idle)}
		require.Equal(t, test.want, tx.due().Sub(tx.began), test.name)
	}
	tx := &transaction{cfg: &Config{CommitInterval: interval}, began: last}
	require.Equal(t, interval, tx.due().Sub(tx.began), "before the first commit")
}
