package store

import "github.com/weirstream/weir/internal/store/keys"

// Progress records how far a store had closed its windows at a commit, so that closing can resume after a restart.
type Progress struct {
	Closed int64  // everything that closes at this watermark or before is closed
	After  string // key at which a Close at a later watermark was interrupted, or empty
}

// Time returns the event time, in Unix milliseconds, at which the store must resume closing windows. Stores close
// windows in batches, so a commit can happen partway through.
//
// The result is the start time of the window being closed or, for a session window, its end time. The boolean is false
// if there is nothing to resume.
func (p Progress) Time() (int64, bool) {
	if len(p.After) < 8 {
		return 0, false
	}
	return keys.DecodeTime(p.After), true
}

// orderKey returns a key that sorts rows in closing order: by time, then by row key.
func orderKey(last int64, rowKey string) string { return keys.EncodeTime(last) + rowKey }
