package remedy

import (
	"context"
	"log/slog"
)

// Logger returns a logger that applies At to the messages of warnings and errors.
func Logger(where string, log *slog.Logger) *slog.Logger {
	if !IsSQL(where) {
		return log
	}
	return slog.New(handler{log.Handler(), where})
}

type handler struct {
	slog.Handler
	where string
}

func (h handler) Handle(ctx context.Context, r slog.Record) error {
	if r.Level >= slog.LevelWarn {
		r.Message = At(h.where, r.Message)
	}
	return h.Handler.Handle(ctx, r)
}

func (h handler) WithAttrs(attrs []slog.Attr) slog.Handler {
	return handler{h.Handler.WithAttrs(attrs), h.where}
}
func (h handler) WithGroup(name string) slog.Handler {
	return handler{h.Handler.WithGroup(name), h.where}
}

// Error applies At to the text of err, which may be nil.
func Error(where string, err error) error {
	if err == nil || !IsSQL(where) {
		return err
	}
	return &translated{err, At(where, err.Error())}
}

type translated struct {
	cause error
	text  string
}

func (e *translated) Error() string { return e.text }
func (e *translated) Unwrap() error { return e.cause }
