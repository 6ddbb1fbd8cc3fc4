package dev

import (
	"context"
	"fmt"
	"io"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/stream"
)

// A job is a built-in example or user job that dev can run. The viewer goroutine calls show. summarize is called only
// when the viewer has stopped or is idle.
type job interface {
	name() string     // application name
	describe() string // one-line description, starting with the name
	hasWindows() bool
	topology() *stream.Topology
	topics() []string // the source topic, followed by the output topics

	// records returns the input records, distributed over the partitions, and the name of the data set.
	records(partitions int32) (records []*kgo.Record, data string, err error)

	// show displays one committed output record.
	show(r *kgo.Record) error

	// summarize prints a summary of the results. If ended is true, all windows are closed, and it returns an error for
	// incorrect results.
	summarize(w io.Writer, ended bool) error
}

func newJob(ctx context.Context, name string, o *options, out io.Writer) (job, error) {
	switch name {
	case "flights":
		return newFlightsJob(ctx, o, out)
	case "wordcount":
		return newWordcountJob(ctx, o, out)
	}
	return nil, fmt.Errorf("unknown example %q", name)
}
