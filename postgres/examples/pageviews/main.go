// Command pageviews counts page views per minute and writes the counts to a PostgreSQL table.
package main

import (
	"context"
	"log"
	"os"
	"time"

	"github.com/jackc/pgx/v5/pgxpool"

	"github.com/weirstream/weir/postgres"
	"github.com/weirstream/weir/serde"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/watermark"
	"github.com/weirstream/weir/window"
)

// views has a record for each view of a page: its value is the page.
var views = stream.NewTopic("views", serde.String, serde.String)

// PageViews is a row of the table page_views.
type PageViews struct {
	Page   string
	Minute time.Time
	Views  int64
}

func row(r stream.Record[string, int64]) PageViews {
	return PageViews{Page: r.Key, Minute: r.Window.Start(), Views: r.Value}
}

func topology(table stream.Database[string, int64]) *stream.Topology {
	top := stream.New("pageviews")
	top.Stream(views, stream.Watermarks(watermark.Bounded(10*time.Second))).
		GroupBy("by-page", stream.Identity).
		Windowed(window.Tumbling(time.Minute)).
		Count("counts").
		Updates(). // rows change as views come in; Final() writes each once, when its minute is over
		Into("page-views", table)
	return top
}

func main() {
	pool, err := pgxpool.New(context.Background(), os.Getenv("DATABASE_URL"))
	if err != nil {
		log.Fatal(err)
	}
	table := postgres.Upsert(postgres.New(pool), "page_views", row)
	stream.Main(func() *stream.Topology { return topology(table) })
}
