package command

import (
	"context"
	"log/slog"
)

// WarningsOnly returns a logger for a part of the engine that a command runs, and whose progress it reports itself.
func WarningsOnly(log *slog.Logger) *slog.Logger { return slog.New(warningHandler{log.Handler()}) }

type warningHandler struct{ slog.Handler }

func (h warningHandler) Enabled(ctx context.Context, level slog.Level) bool {
	return level >= slog.LevelWarn && h.Handler.Enabled(ctx, level)
}
