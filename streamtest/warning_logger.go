package streamtest

import (
	"log/slog"
	"strings"
	"testing"
)

// logTo returns a logger that writes each distinct warning to the test log once, even across restarts.
func logTo(t testing.TB) *slog.Logger {
	omitTime := func(_ []string, a slog.Attr) slog.Attr {
		if a.Key == slog.TimeKey {
			return slog.Attr{}
		}
		return a
	}
	opts := &slog.HandlerOptions{Level: slog.LevelWarn, ReplaceAttr: omitTime}
	return slog.New(slog.NewTextHandler(&warnings{t: t, logged: map[string]bool{}}, opts))
}

type warnings struct {
	t      testing.TB
	logged map[string]bool
}

// Write implements io.Writer.
func (w *warnings) Write(line []byte) (int, error) {
	if text := string(line); !w.logged[text] {
		w.logged[text] = true
		w.t.Log("streamtest: " + strings.TrimSpace(text))
	}
	return len(line), nil
}
