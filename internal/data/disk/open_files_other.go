//go:build !unix

package disk

import "math"

// OpenFileLimit returns how many descriptors the process may have. Only Unix has a limit that matters.
func OpenFileLimit() int { return math.MaxInt32 }
