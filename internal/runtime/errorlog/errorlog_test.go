package errorlog

import (
	"errors"
	"io/fs"
	"log/slog"
	"strconv"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/weirstream/weir/internal/query/activity"
)

func TestLogKeepsLastErrorOfEachMessage(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var l Log
		var out strings.Builder
		log := l.Tee(slog.New(slog.NewTextHandler(&out, &slog.HandlerOptions{Level: slog.LevelError}))).With("app", "shop")
		log.Warn("fetch failed", "topic", "in", "error", errors.New("first"))
		log.Error("truncated")
		log.Warn("advice", "topic", "in")
		log.Info("routine", "error", errors.New("rebalance"))
		log.Warn("fetch failed", "because", errors.New("second"))

		now := activity.Time(time.Now().UnixMilli())
		require.Equal(t, []activity.LoggedError{
			{At: now, Message: "fetch failed", Error: "second", Count: 2}, {At: now, Message: "truncated", Count: 1},
		}, l.Recent())
		require.Regexp(t, `^time=\S+ level=ERROR msg=truncated app=shop\n$`, out.String())
	})
}

func TestLogIsBounded(t *testing.T) {
	var l Log
	log := l.Tee(slog.New(slog.DiscardHandler))
	for i := range 20 {
		log.Warn(strconv.Itoa(i), "error", errors.New(strings.Repeat("€", 1000)))
	}
	recent := l.Recent()
	require.Len(t, recent, 16)
	require.Equal(t, []string{"19", "4"}, []string{recent[0].Message, recent[15].Message})
	require.Equal(t, strings.Repeat("€", 333)+"...", recent[0].Error)
}

func TestLogAcceptsNilPointerAsError(t *testing.T) {
	var l Log
	l.Tee(slog.New(slog.DiscardHandler)).Warn("call failed", "error", (*fs.PathError)(nil))
	require.Equal(t, "<nil>", l.Recent()[0].Error)
}
