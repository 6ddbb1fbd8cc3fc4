package flow

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"
)

func TestHistoryDecidesWhetherAFailureIsSettled(t *testing.T) {
	rewind := &Rewind{From: map[string][]int64{"in": {10}}, Unsure: map[string][]int64{"in": {20}}}
	history := History(nil).With(Epoch{ID: "restored", BeganMs: 100, Rewind: rewind, Compacted: []string{"rows"}}, History{{ID: "undone"}})
	at := func(epoch string, offset int64) Failure {
		return Failure{Format: RouteFormat, Epoch: epoch, Offset: offset}
	}
	for name, test := range map[string]struct {
		topic, firstSeen string
		route            Route
		settled, doubt   bool
	}{
		"before the savepoint":    {topic: "in", route: Route{Site: at("", 9)}},
		"pending in a call":       {topic: "in", route: Route{Site: at("", 9), Waits: true}, doubt: true},
		"in a lane":               {topic: "in", route: Route{Site: at("", 10)}, doubt: true},
		"after the savepoint":     {topic: "in", route: Route{Site: at("", 20)}, settled: true},
		"edited and read again":   {topic: "in", route: Route{Site: Failure{Format: RouteFormat, Offset: 20, Edited: true}}, doubt: true},
		"after the restore":       {topic: "in", route: Route{Site: at("restored", 20)}},
		"in an abandoned epoch":   {topic: "in", route: Route{Site: at("undone", 0)}, settled: true},
		"in an unknown epoch":     {topic: "in", route: Route{Site: at("other", 0)}, doubt: true},
		"compacted stream":        {topic: "rows", route: Route{Site: at("", 0)}, doubt: true},
		"compacted table":         {topic: "rows", route: Route{Site: at("", 0), Overwrites: true}},
		"format 1":                {topic: "in", firstSeen: "99", settled: true},
		"format 1 of a later run": {topic: "in", firstSeen: "101"},
	} {
		c := &Context{Env: &Env{History: history}, Source: &kgo.Record{Topic: test.topic, Headers: []kgo.RecordHeader{
			{Key: HeaderFirstSeen, Value: []byte(test.firstSeen)}, {Key: HeaderOrigin, Value: []byte(PlaceOf(test.topic, 0, 25, 0))},
		}}}
		if test.route.Site.Digest = Digest(c.Source.Key, c.Source.Value); test.route.Site.Format == 0 {
			c.inferEpoch(&test.route.Site)
		}
		c.applyHistory(&test.route)
		require.Equal(t, test.settled, test.route.Settled, name)
		require.Equal(t, test.doubt, test.route.Doubt != "", name)
	}
}

func TestHistoryForgetsItsOldestEpochs(t *testing.T) {
	var h History
	for i := range 10 {
		h = h.With(Epoch{ID: fmt.Sprint(i), Rewind: &Rewind{From: map[string][]int64{"in": make([]int64, 10_000)}}}, h)
	}
	require.Len(t, h, 3)
	_, found := h.after("5")
	require.False(t, found)
	require.Nil(t, h.abandoning("5"), "its dead letters must not be dropped")
}
