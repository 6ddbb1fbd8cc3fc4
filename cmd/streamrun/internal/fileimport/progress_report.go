package fileimport

import (
	"fmt"
	"io"
	"strings"
	"time"
)

// progress draws a one-line progress bar of the bytes read.
type progress struct {
	w          io.Writer // nil disables the bar
	label      string
	done, size int64
	lastDrawn  time.Time
}

const barWidth = 30

// start resets the bar for a new file.
func (p *progress) start(label string, size int64) {
	p.label, p.done, p.size = label, 0, size
}

func (p *progress) add(n int) {
	p.done += int64(n)
	if p.w == nil || time.Since(p.lastDrawn) < 100*time.Millisecond {
		return
	}
	p.lastDrawn = time.Now()
	part := min(float64(p.done)/float64(max(p.size, 1)), 1)
	filled := int(part * barWidth)
	fmt.Fprintf(p.w, "\r[%s%s] %3.0f%%  %s\x1b[K", strings.Repeat("#", filled), strings.Repeat("-", barWidth-filled), 100*part, p.label)
}

// clear erases the bar.
func (p *progress) clear() {
	if p.w != nil && !p.lastDrawn.IsZero() {
		fmt.Fprint(p.w, "\r\x1b[K")
	}
}
