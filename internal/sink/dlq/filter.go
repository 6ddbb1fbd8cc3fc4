package dlq

import (
	"slices"
	"strings"
	"time"
)

// A Filter chooses letters. What is not set lets all pass.
type Filter struct {
	IDs         []ID
	Topic       string // that they came from
	Operator    string
	Reason      string
	Error       string // that their error contains, in any case
	Correlation string
	Since       time.Time // first seen then or later
	Until       time.Time // first seen before
	Closed      bool      // those that were dealt with, too
}

// IsZero reports whether all open letters pass.
func (f *Filter) IsZero() bool {
	return len(f.IDs) == 0 && f.Topic+f.Operator+f.Reason+f.Error+f.Correlation == "" && f.Since.IsZero() && f.Until.IsZero()
}

// Match reports whether a letter passes.
func (f *Filter) Match(l *Letter) bool {
	origin := ""
	if l.Origin != nil {
		origin = l.Origin.Topic
	}
	is := func(want, have string) bool { return want == "" || want == have }
	return (f.Closed || l.Status == "") &&
		(len(f.IDs) == 0 || slices.Contains(f.IDs, l.ID)) &&
		is(f.Topic, origin) && is(f.Operator, l.Operator) && is(f.Reason, l.Reason) && is(f.Correlation, l.Correlation()) &&
		strings.Contains(strings.ToLower(l.Error), strings.ToLower(f.Error)) &&
		(f.Since.IsZero() || !l.FirstSeen.Before(f.Since)) && (f.Until.IsZero() || l.FirstSeen.Before(f.Until))
}
