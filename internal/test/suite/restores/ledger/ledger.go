// Package ledger is the job that the restore tests operate: account balances and hourly sums, in several releases.
package ledger

import (
	"fmt"
	"time"

	"github.com/weirstream/weir/serde"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/watermark"
	"github.com/weirstream/weir/window"
)

// Release selects a version of the job.
type Release struct {
	Input, Output string // prefixes of the source and sink topics

	Bad       bool // books a hundred times each amount
	KeepTasks int  // if positive, the state follows a repartition topic with this many partitions
	Migrated  bool // balances are Money instead of Balance
	NoWindows bool // lacks the windowed stores
	NoRegions bool // lacks the windowed store that follows a repartition topic
	Pattern   bool // reads its source through a topic pattern
	Feedback  bool // passes amounts through a topic that it writes and reads
	Second    bool // also reads SecondSource
	Editable  bool // balances can be edited

	Repartitioned bool // like KeepTasks, with the default partition count

	Database stream.Database[string, int64] // if set, receives every amount
	Seen     func()                         // if set, is called for every source record

	DatabaseOptions []stream.IntoOption
}

// Balance is the state of an account.
type Balance struct{ Cents int64 }

// Money replaces Balance in the migrated release.
type Money struct{ Millis int64 }

// Region groups amounts independently of their account, so that the job has a repartition topic.
func Region(amount int64) string { return fmt.Sprint("region-", amount%5) }

// Topology returns the release's topology.
func (r Release) Topology() *stream.Topology {
	top := stream.New("ledger")
	amounts := r.payments(top).
		Map(func(amount int64) int64 {
			if r.Seen != nil {
				r.Seen()
			}
			if r.Bad {
				return 100 * amount
			}
			return amount
		})
	if r.Feedback {
		booked := stream.NewTopic(r.Output+"-booked", serde.String, serde.Int64)
		amounts.To(booked)
		amounts = top.Stream(booked)
	}
	if r.KeepTasks > 0 {
		amounts = amounts.Repartition("by-account", stream.Partitions(r.KeepTasks))
	} else if r.Repartitioned {
		amounts = amounts.Repartition("by-account")
	}
	if r.Database != nil {
		amounts.Into("bookings", r.Database, r.DatabaseOptions...)
	}
	r.balances(top, amounts.GroupByKey()).To(stream.NewTopic(r.Output+"-balances", serde.String, serde.Int64))
	if r.NoWindows {
		return top
	}
	sums := stream.NewTopic(r.Output+"-sums", serde.String, serde.String)
	hourlySums(amounts.GroupByKey(), "hourly").To(sums)
	if !r.NoRegions {
		hourlySums(amounts.GroupBy("by-region", Region), "regional").To(sums)
	}
	return top
}

func (r Release) payments(top *stream.Topology) stream.Stream[string, int64] {
	inOrder := stream.Watermarks(watermark.Bounded(0))
	if r.Pattern {
		return top.StreamPattern(stream.NewTopicPattern(r.Input+"-pay.*", serde.String, serde.Int64), inOrder)
	}
	first := top.Stream(stream.NewTopic(r.Input+"-payments", serde.String, serde.Int64), inOrder)
	if r.Second {
		return first.Merge(top.Stream(stream.NewTopic(r.SecondSource(), serde.String, serde.Int64), inOrder))
	}
	return first
}

// SecondSource returns the name of the optional second topic of payments.
func (r Release) SecondSource() string { return r.Input + "-second-payments" }

func (r Release) balances(top *stream.Topology, accounts stream.Grouped[string, int64]) stream.Stream[string, int64] {
	if !r.Migrated {
		table := accounts.
			Aggregate("balances", func() Balance { return Balance{} }, func(b Balance, n int64) Balance { return Balance{b.Cents + n} })
		if r.Editable {
			table.Editable()
		}
		return table.Updates().Map(func(b Balance) int64 { return b.Cents })
	}
	top.Migrate("balances", func(b Balance) (Money, error) { return Money{Millis: 10 * b.Cents}, nil })
	return accounts.
		Aggregate("balances", func() Money { return Money{} }, func(m Money, n int64) Money { return Money{m.Millis + 10*n} }).
		Updates().Map(func(m Money) int64 { return m.Millis / 10 })
}

func hourlySums(g stream.Grouped[string, int64], name string) stream.Stream[string, string] {
	return g.Windowed(window.Tumbling(time.Hour)).Reduce(name, func(a, b int64) int64 { return a + b }).Final().
		MapRecord(func(r stream.Record[string, int64]) string { return FormatSum(r.Window.Start(), r.Value) })
}

// FormatSum returns the value of a record in the sums topic.
func FormatSum(hour time.Time, sum int64) string {
	return fmt.Sprintf("%s %d", hour.UTC().Format(time.RFC3339), sum)
}
