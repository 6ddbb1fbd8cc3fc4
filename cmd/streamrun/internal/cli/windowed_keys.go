package cli

import (
	"regexp"
	"time"

	"github.com/weirstream/weir/serde"
	"github.com/weirstream/weir/window"
)

// These match the descriptions of serde.TimeWindowed, whose size is in milliseconds, and serde.Windowed.
var (
	timeWindowedEncoding = regexp.MustCompile(`^time-windowed\((.*),(\d+)\)$`)
	windowedEncoding     = regexp.MustCompile(`^windowed\((.*)\)$`)
)

// WindowedSerde returns the encoding of a windowed key's inner key, and a serde that separates that key from its window.
// The serde is nil for other encodings.
func WindowedSerde(encoding string) (inner string, s serde.Serde[window.Key[[]byte]]) {
	if m := timeWindowedEncoding.FindStringSubmatch(encoding); m != nil {
		if size, err := time.ParseDuration(m[2] + "ms"); err == nil {
			return m[1], serde.TimeWindowed(serde.Bytes, size)
		}
	}
	if m := windowedEncoding.FindStringSubmatch(encoding); m != nil {
		return m[1], serde.Windowed(serde.Bytes)
	}
	return "", nil
}
