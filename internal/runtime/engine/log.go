package engine

import (
	"context"
	"errors"
	"log/slog"
	"slices"
	"sync/atomic"

	"github.com/twmb/franz-go/pkg/kgo"
)

// quiet hands the Kafka client's warnings and errors on; what it calls
// information is for debugging, as is all that it says while muted, and of what
// was only given up because the app did not want it any more.
type quiet struct {
	log   *slog.Logger
	muted *atomic.Bool
}

// Level implements kgo.Logger.
func (q quiet) Level() kgo.LogLevel {
	if q.log.Enabled(context.Background(), slog.LevelDebug) {
		return kgo.LogLevelInfo
	}
	return kgo.LogLevelWarn
}

// Log implements kgo.Logger.
func (q quiet) Log(level kgo.LogLevel, msg string, keyvals ...any) {
	at := slog.LevelDebug
	if level == kgo.LogLevelError || level == kgo.LogLevelWarn {
		if at = slog.LevelWarn; q.muted.Load() || slices.ContainsFunc(keyvals, isGivenUp) {
			at = slog.LevelDebug
		}
	}
	q.log.Log(context.Background(), at, "kafka client: "+msg, keyvals...)
}

func isGivenUp(value any) bool {
	err, ok := value.(error)
	return ok && errors.Is(err, context.Canceled)
}
