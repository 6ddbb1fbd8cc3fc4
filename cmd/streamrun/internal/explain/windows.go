package explain

import (
	"fmt"
	"strings"
	"time"
	_ "time/tzdata" // the job may use a zone that the operator's machine lacks

	"github.com/weirstream/weir/internal/data/windowdef"
	"github.com/weirstream/weir/window"
)

// windows finds the windows of a store. It is parsed from the store's window description, which is a stored format.
type windows struct {
	// at returns the first window to close among those that contain an event time. It is nil if the store has no windows.
	at  func(ms int64) window.Span
	gap int64 // of session windows, in ms
}

// parseWindows returns the zero value for descriptions of joins and of stores without windows.
func parseWindows(description string) (w windows, err error) {
	d := &words{list: strings.Fields(description)}
	switch d.next() {
	case "tumbling", "hopping", "calendar":
		d.list = strings.Fields(description)
		f := d.fixed()
		w.at = func(ms int64) window.Span {
			start := f.First(ms)
			return window.Millis(start, f.EndOf(start))
		}
	case "cumulative":
		step := d.duration()
		d.next()
		g := windowdef.Cumulative(step, d.fixed())
		w.at = func(ms int64) window.Span { return window.Millis(g.Start(ms), g.Steps().EndOf(g.Steps().Last(ms))) }
	case "sliding":
		s := windowdef.Sliding(d.duration())
		w.at = func(ms int64) window.Span { return window.Millis(s.EndingAt(ms)) }
	case "session":
		d.next()
		w.gap = d.duration().Milliseconds()
		w.at = func(ms int64) window.Span { return window.Millis(ms, ms+1) }
	}
	if d.err != nil {
		return windows{}, fmt.Errorf("cannot interpret the window %q; use the streamrun of the job's Weir version: %w", description, d.err)
	}
	return w, nil
}

// words reads a description word by word and keeps the first error.
type words struct {
	list []string
	err  error
}

func (d *words) fail(err error) {
	if d.err == nil {
		d.err = err
	}
}

func (d *words) next() (word string) {
	if len(d.list) > 0 {
		word, d.list = d.list[0], d.list[1:]
	}
	return word
}

func (d *words) duration() time.Duration {
	v, err := time.ParseDuration(d.next())
	d.fail(err)
	return v
}

func (d *words) fixed() (f windowdef.Fixed) {
	switch d.next() {
	case "tumbling":
		f = windowdef.Tumbling(d.duration())
	case "hopping":
		size := d.duration()
		d.next()
		f = windowdef.Hopping(size, d.duration())
	default:
		name, unit := d.next(), windowdef.Day
		for unit <= windowdef.Year && unit.String() != name {
			unit++
		}
		f = windowdef.Calendar(unit, d.zone())
	}
	if d.next() == "offset" {
		f = f.Offset(d.duration())
	}
	d.fail(f.Validate())
	return f
}

// zone reads the name of a time zone. A fixed zone has an arbitrary name, followed by its offset.
func (d *words) zone() *time.Location {
	for i, word := range d.list {
		if at, err := time.Parse("(UTC-07:00:00)", word); err == nil {
			d.list = d.list[i+1:]
			_, offset := at.Zone()
			return time.FixedZone("", offset)
		}
	}
	zone, err := time.LoadLocation(d.next())
	d.fail(err)
	return zone
}
