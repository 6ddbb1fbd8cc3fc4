package spill

import (
	"errors"
	"fmt"

	"github.com/weirstream/weir/internal/data/disk"
)

// Error is a failure of the scratch file. It is permanent: every later access to the pool's file returns it again.
type Error struct {
	Dir     string
	Spilled int64 // the bytes that the file held
	Err     error
}

var errCorrupt = errors.New("the data that was read differs from the data that was written")

func (e *Error) Unwrap() error { return e.Err }

func (e *Error) Error() string {
	remedy := "check the disk and the permissions of the directory, or set a writable state directory"
	if disk.IsFull(e.Err) {
		remedy = "the disk is full: free some space, enlarge the disk or raise the memory limit"
	}
	return fmt.Sprintf("the scratch file in %s, with %d bytes of records that wait for a slower upstream task, has failed: %v; "+
		"%s, then restart; the records are still in Kafka", e.Dir, e.Spilled, e.Err, remedy)
}
