// Package clickstream is an example job that counts page views per minute and
// groups each visitor's clicks into sessions (visits).
//
// Clicks that are late for the page views go to a separate topic, and other late or invalid clicks to a dead-letter topic.
package clickstream

import (
	"errors"
	"time"

	"github.com/weirstream/weir/serde"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/watermark"
	"github.com/weirstream/weir/window"
)

// A Click is one page view by one visitor.
type Click struct {
	ID      string    `json:"id"`
	Visitor string    `json:"visitor"`
	Page    string    `json:"page"`
	At      time.Time `json:"at"`
}

// PageViews is the number of views of a page in a one-minute window.
type PageViews struct {
	Page  string    `json:"page"`
	Start time.Time `json:"start"`
	Views int64     `json:"views"`
}

// A Visit is a session of clicks by one visitor, with no gap longer than Pause.
type Visit struct {
	Visitor string    `json:"visitor"`
	First   time.Time `json:"first"`
	Last    time.Time `json:"last"`
	Clicks  int64     `json:"clicks"`
}

// Input and output topics.
var (
	Clicks = stream.NewTopic("clicks", serde.String, serde.JSON[Click]()).Timestamps(Click.When)
	Views  = stream.NewTopic("page-views", serde.String, serde.JSON[PageViews]())
	Visits = stream.NewTopic("visits", serde.String, serde.JSON[Visit]())
	Late   = stream.NewTopic("clicks-late", serde.String, serde.JSON[Click]())
)

// Dead is the name of the dead-letter topic.
const Dead = "clicks-dead"

// Disorder is the out-of-orderness bound, Grace the grace period of the windows, and Pause the session gap.
const (
	Disorder = 10 * time.Second
	Grace    = 30 * time.Second
	Pause    = 30 * time.Minute
)

// Topology builds the pipeline that reads [Clicks] and writes per-minute page view counts to [Views] and visitor
// sessions to [Visits].
func Topology() *stream.Topology {
	top := stream.New("clickstream")

	clicks := top.Stream(Clicks,
		stream.Watermarks(watermark.Bounded(Disorder).Idle(time.Minute)),
		stream.OnError(stream.DeadLetter(Dead)),
	).TryMap(Click.Checked)

	perMinute := clicks.
		GroupBy("by-page", Click.ByPage).
		Windowed(window.Tumbling(time.Minute).Grace(Grace))
	perMinute.Count("views").Final().MapRecord(toPageViews).To(Views)
	perMinute.Late().To(Late)

	clicks.
		GroupBy("by-visitor", Click.ByVisitor).
		Sessions(window.Gap(Pause)).
		Count("visits").
		Final().
		MapRecord(toVisit).
		To(Visits)

	return top
}

// When returns the click's event time.
func (c Click) When() time.Time { return c.At }

// ByPage returns the page, for use as a grouping key.
func (c Click) ByPage() string { return c.Page }

// ByVisitor returns the visitor, for use as a grouping key.
func (c Click) ByVisitor() string { return c.Visitor }

// Checked validates the click and returns it unchanged. If Visitor or Page is empty, Checked also returns a
// non-retryable error, which sends the record to the dead-letter topic.
func (c Click) Checked() (Click, error) {
	if c.Visitor == "" || c.Page == "" {
		return c, stream.Permanent(errors.New("a click needs a visitor and a page"))
	}
	return c, nil
}

func toPageViews(r stream.Record[string, int64]) PageViews {
	return PageViews{Page: r.Key, Start: r.Window.Start(), Views: r.Value}
}

func toVisit(r stream.Record[string, int64]) Visit {
	return Visit{Visitor: r.Key, First: r.Window.Start(), Last: r.Time, Clicks: r.Value}
}
