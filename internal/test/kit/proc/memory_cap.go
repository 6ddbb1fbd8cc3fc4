package proc

import (
	"fmt"
	"time"
)

// WaitWithin waits for the process to exit, and returns its peak RSS as of a few milliseconds before that. Like a container, it kills the
// process once that exceeds a limit, and then returns an error. So it does after the timeout. Only Linux reports the peak.
func (c *Child) WaitWithin(limitMiB int64, timeout time.Duration) (peakMiB int64, _ error) {
	defer c.Kill()
	for deadline := time.Now().Add(timeout); !c.ExitsWithin(c.Running, 2*time.Millisecond); {
		peak, _ := PeakMiB(c.Pid()) // fails while the process exits
		peakMiB = max(peakMiB, peak)
		switch {
		case peakMiB > limitMiB:
			return peakMiB, fmt.Errorf("%s has taken %d MiB, but its limit is %d MiB", c.Cmd.Path, peakMiB, limitMiB)
		case time.Now().After(deadline):
			return peakMiB, fmt.Errorf("%s has not exited within %v", c.Cmd.Path, timeout)
		}
	}
	return peakMiB, nil
}
