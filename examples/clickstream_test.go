package examples_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/weirstream/weir/examples/clickstream"
	"github.com/weirstream/weir/streamtest"
)

var nine = time.Date(2026, 3, 2, 9, 0, 0, 0, time.UTC)

func TestClicks(t *testing.T) {
	d := streamtest.New(t, clickstream.Topology())
	n := 0
	click := func(visitor, page string, at time.Time) clickstream.Click {
		n++
		c := clickstream.Click{ID: fmt.Sprint(n), Visitor: visitor, Page: page, At: at}
		d.Send(clickstream.Clicks, visitor, c, at)
		return c
	}
	click("ann", "home", nine)
	click("bob", "home", nine.Add(59*time.Second))
	click("ann", "shoes", nine.Add(20*time.Minute))
	require.Equal(t, []clickstream.PageViews{{Page: "home", Start: nine, Views: 2}}, d.Values(clickstream.Views))

	late := click("bob", "home", nine.Add(30*time.Second))
	require.Equal(t, []clickstream.Click{late}, d.Values(clickstream.Late))

	click("eve", "home", nine.Add(2*time.Hour))
	require.Equal(t, []clickstream.Visit{
		{Visitor: "bob", First: late.At, Last: nine.Add(59 * time.Second), Clicks: 2},
		{Visitor: "ann", First: nine, Last: nine.Add(20 * time.Minute), Clicks: 2},
	}, d.Values(clickstream.Visits), "the click is late for its tumbling window but not for its session")
}

func TestPoisonBecomesDeadLetters(t *testing.T) {
	d := streamtest.New(t, clickstream.Topology())
	d.SendBytes("clicks", 0, []byte("ann"), []byte(`{"visitor":`), nine)
	d.Send(clickstream.Clicks, "ann", clickstream.Click{Visitor: "ann", At: nine}, nine)
	require.Equal(t, map[streamtest.Drop]int64{
		{Operator: "clicks", Reason: "undecodable"}: 1, {Operator: "try-map-1", Reason: "failed"}: 1,
	}, d.Drops())
}
