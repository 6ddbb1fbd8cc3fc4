package window

import "time"

// Span is the half-open event-time interval [start, end) of a window, in milliseconds. The span of a session ends 1 ms
// after its last record. Spans are comparable with == and usable as map keys. The zero Span means "no window".
type Span struct {
	start, end int64 // milliseconds since the epoch
}

// NewSpan returns the span [start, end). Both times are truncated to milliseconds, and their locations are discarded.
func NewSpan(start, end time.Time) Span {
	return Span{start: start.UnixMilli(), end: end.UnixMilli()}
}

// Millis returns the span [start, end) of two times in milliseconds since the epoch.
func Millis(start, end int64) Span {
	return Span{start: start, end: end}
}

// Start returns the first instant inside the span, in UTC.
func (s Span) Start() time.Time { return time.UnixMilli(s.start).UTC() }

// End returns the first instant after the span, in UTC.
func (s Span) End() time.Time { return time.UnixMilli(s.end).UTC() }

// StartMs returns the inclusive start in Unix milliseconds.
func (s Span) StartMs() int64 { return s.start }

// EndMs returns the exclusive end in Unix milliseconds.
func (s Span) EndMs() int64 { return s.end }

// IsZero reports whether s is the zero Span, which means "no window".
func (s Span) IsZero() bool { return s == Span{} }

// Contains reports whether the time ms, in milliseconds since the epoch, lies in the span.
func (s Span) Contains(ms int64) bool { return s.start <= ms && ms < s.end }

// String returns the span as "[start, end)" with both times in RFC 3339, UTC.
func (s Span) String() string {
	return "[" + s.Start().Format(time.RFC3339Nano) + ", " + s.End().Format(time.RFC3339Nano) + ")"
}

// Key is the key of a windowed result: the key of the records and the window they fell into. It is comparable when K
// is.
type Key[K any] struct {
	Key  K    // the key the records were grouped by
	Span Span // the window
}
