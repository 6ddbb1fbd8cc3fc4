// Package errorlog keeps the errors that an instance has logged recently, for its status on the query port.
package errorlog

import (
	"context"
	"log/slog"
	"slices"
	"sync"

	"github.com/weirstream/weir/internal/query/activity"
)

const maxMessages = 16

// Log has one entry per message, so that a recurring error displaces no other. The zero value is ready for concurrent use.
type Log struct {
	mu      sync.Mutex
	entries []activity.LoggedError // newest first
}

// Tee returns a logger that writes to next. It also adds to l each error, and each warning with an error among its arguments, even if
// next discards them.
func (l *Log) Tee(next *slog.Logger) *slog.Logger {
	return slog.New(slog.NewMultiHandler(handler{l}, next.Handler()))
}

// Recent returns a copy of the entries, newest first.
func (l *Log) Recent() []activity.LoggedError {
	l.mu.Lock()
	defer l.mu.Unlock()
	return slices.Clone(l.entries)
}

func (l *Log) add(entry activity.LoggedError) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if i := slices.IndexFunc(l.entries, func(e activity.LoggedError) bool { return e.Message == entry.Message }); i >= 0 {
		entry.Count += l.entries[i].Count
		l.entries = slices.Delete(l.entries, i, i+1)
	}
	l.entries = slices.Insert(l.entries[:min(len(l.entries), maxMessages-1)], 0, entry)
}

// handler implements slog.Handler. It keeps no attribute but the error, because the others are not meant for the query port's clients.
type handler struct{ log *Log }

func (h handler) Enabled(_ context.Context, level slog.Level) bool { return level >= slog.LevelWarn }
func (h handler) WithAttrs([]slog.Attr) slog.Handler               { return h }
func (h handler) WithGroup(string) slog.Handler                    { return h }

func (h handler) Handle(_ context.Context, r slog.Record) error {
	entry := activity.LoggedError{At: activity.Time(r.Time.UnixMilli()), Message: r.Message, Count: 1}
	for attr := range r.Attrs {
		if err, ok := attr.Value.Any().(error); ok {
			entry.Error = activity.ErrorText(err)
			break
		}
	}
	if entry.Error != "" || r.Level >= slog.LevelError {
		h.log.add(entry)
	}
	return nil
}
