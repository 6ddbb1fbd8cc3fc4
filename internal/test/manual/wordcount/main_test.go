package main

import (
	"strings"
	"testing"
	"time"

	"github.com/weirstream/weir/serde"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/streamtest"
	"github.com/weirstream/weir/watermark"
	"github.com/weirstream/weir/window"
)

var (
	perMinute = stream.NewTopic("per-minute", serde.TimeWindowed(serde.String, time.Minute), serde.Int64)
	tooLate   = stream.NewTopic("too-late", serde.String, serde.String)
)

func windowed() *stream.Topology {
	top := stream.New("words-per-minute")
	words := top.Stream(lines, stream.Watermarks(watermark.Bounded(5*time.Second).Idle(30*time.Second))).
		FlatMap(strings.FieldsSeq).
		GroupBy("by-word", stream.Identity).
		Windowed(window.Tumbling(time.Minute).Grace(10 * time.Second))
	words.Count("counts").Final().SelectKeyRecord(stream.WindowKey).To(perMinute)
	words.Late().To(tooLate)
	return top
}

var noon = time.Date(2026, 1, 1, 12, 0, 0, 0, time.UTC) // the test clock starts at midnight of this day

func TestCountsSurviveCrash(t *testing.T) {
	d := streamtest.New(t, topology())
	d.Send(lines, "", "the quick", noon)
	d.Crash() // discards memory and restores the last commit
	d.Send(lines, "", "the lazy", noon)
	if got := d.Latest(counts); got["the"] != 2 {
		t.Fatal(got)
	}
}

func TestWindowClosesAfterGrace(t *testing.T) {
	d := streamtest.New(t, windowed())
	d.Send(lines, "", "the the", noon)
	d.Advance(noon.Add(70 * time.Second)) // window end plus grace
	if got := d.Values(perMinute); len(got) != 1 || got[0] != 2 {
		t.Fatal(got)
	}
}

func TestCountsAreOrderIndependent(t *testing.T) {
	streamtest.Shuffle(t, topology, func(in *streamtest.Input) {
		in.Send(lines, "a", "the quick the lazy", noon)
		in.Send(lines, "b", "the end", noon)
	}, func(d *streamtest.Driver) any { return d.Latest(counts) }, streamtest.Partitions(2))
}
