package backfill

import (
	"fmt"
	"time"
)

// progressInterval is the time between two reports.
const progressInterval = 2 * time.Second

// progress estimates the remaining time of a round from the rate since this process began to read.
type progress struct {
	report       func(text string)
	began, shown time.Time
	from         int64 // reading.read at began
}

func (p *progress) observe(r reading) {
	switch now := time.Now(); {
	case !r.started:
	case p.began.IsZero():
		p.began, p.shown, p.from = now, now, r.read
	case now.Sub(p.shown) >= progressInterval:
		p.shown = now
		p.report(describeProgress(r.read-p.from, r.remaining, now.Sub(p.began)))
	}
}

func describeProgress(done, remaining int64, elapsed time.Duration) string {
	switch {
	case remaining == 0:
		return fmt.Sprintf("read %d offsets; finishing their results", done)
	case done <= 0:
		return fmt.Sprintf("%d offsets to read", remaining)
	}
	rate := float64(done) / elapsed.Seconds()
	left := time.Duration(float64(remaining) / rate * float64(time.Second)).Round(time.Second)
	return fmt.Sprintf("read %d of %d offsets (%d%%) at %.0f/s; about %v left", done, done+remaining, 100*done/(done+remaining), rate, left)
}
