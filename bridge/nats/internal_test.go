package nats

import (
	"log/slog"
	"strings"
	"testing"
	"time"

	natsgo "github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"
	"github.com/stretchr/testify/require"
)

func TestCovers(t *testing.T) {
	for _, c := range []struct {
		pattern, other string
		want           bool
	}{
		{"a", "a", true}, {"a", "b", false}, {"a", "a.b", false}, {"a.b", "a", false}, {"a.*", "a.b", true}, {"a.*", "a.*", true},
		{"a.*", "a.>", false}, {"a.*", "a.b.c", false}, {"a.b", "a.*", false}, {"a.>", "a", false}, {"a.>", "a.b.>", true}, {">", "a", true},
	} {
		require.Equal(t, c.want, covers(c.pattern, c.other), "%s covers %s", c.pattern, c.other)
	}
}

func TestSourceWarnsOfSettingsThatOmitMessages(t *testing.T) {
	warnings := func(cfg jetstream.StreamConfig, filters ...string) string {
		var log strings.Builder
		(&source{fromSettings: fromSettings{filters: filters}}).warnOfSurprises(slog.New(slog.NewTextHandler(&log, nil)), cfg)
		return log.String()
	}
	orders := jetstream.StreamConfig{Subjects: []string{"orders.*.new"}}
	require.Empty(t, warnings(orders, "orders.eu.*", ">", "*.eu.>"))
	require.Equal(t, 3, strings.Count(warnings(orders, "order.>", "orders.eu", "orders.*.new.>"), "matches no subject"))
	require.Empty(t, warnings(jetstream.StreamConfig{Mirror: &jetstream.StreamSource{}}, "orders.>"))
	require.Contains(t, warnings(jetstream.StreamConfig{MaxMsgsPerSubject: 1}), "limit per subject")
}

func TestResumeOffset(t *testing.T) {
	created := time.Unix(100, 0)
	copied := storedPosition{Created: created, Sequence: 20, Offset: 200}
	for name, c := range map[string]struct {
		message      storedPosition
		lastSequence uint64
		want         int64
	}{
		"crash before the copy":       {storedPosition{created, 30, 300}, 30, 300},
		"message removed":             {storedPosition{created, 0, -1}, 50, 200},
		"outdated claim of a zombie":  {storedPosition{created, 51, 100}, 51, 200},
		"tail lost":                   {storedPosition{created, 10, 100}, 15, 100},
		"tail lost and written again": {storedPosition{created, 10, 100}, 90, 100},
		"everything lost":             {storedPosition{created, 0, -1}, 0, -1},
		"stream recreated":            {storedPosition{created.Add(1), 0, -1}, 50, -1},
	} {
		require.Equal(t, c.want, resumeOffset(c.message, copied, c.lastSequence), name)
	}
}

func TestTrackerDoesNotPassALostDelivery(t *testing.T) {
	var tracker sequenceTracker
	isNew, err := tracker.observe(&natsgo.MsgMetadata{Sequence: natsgo.SequencePair{Consumer: 1, Stream: 1}})
	require.True(t, isNew)
	require.NoError(t, err)
	isNew, err = tracker.observe(&natsgo.MsgMetadata{Sequence: natsgo.SequencePair{Consumer: 3, Stream: 3}})
	require.False(t, isNew)
	require.ErrorContains(t, err, "delivery 2")
	require.EqualValues(t, 1, tracker.Sequence)
}

func TestPositionFormat(t *testing.T) {
	p := sourcePosition{Stream: "S", Created: time.Unix(1, 2).UTC(), Sequence: 3, Time: time.Unix(4, 0).UTC()}
	require.Equal(t,
		`{"stream":"S","created":"1970-01-01T00:00:01.000000002Z","sequence":3,"time":"1970-01-01T00:00:04Z"}`, string(p.encode()))
}
