package dlq

import (
	"slices"
	"strings"
	"time"
)

// Filter selects dead letters. Unset fields match everything.
type Filter struct {
	IDs         []ID
	Topic       string // source topic
	Operator    string
	Reason      string
	Error       string // case-insensitive substring of the error
	Correlation string
	Since       time.Time // inclusive lower bound on FirstSeen
	Until       time.Time // exclusive upper bound on FirstSeen
	Closed      bool      // also match redriven, purged and replaced dead letters
}

// IsZero reports whether the filter matches all open dead letters.
func (f *Filter) IsZero() bool {
	return len(f.IDs) == 0 && f.Topic+f.Operator+f.Reason+f.Error+f.Correlation == "" && f.Since.IsZero() && f.Until.IsZero()
}

// Match reports whether l satisfies the filter.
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
