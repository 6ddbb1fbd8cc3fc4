// Package parcels defines a job whose saga waits for signals. Its names are stored in fixtures and must not change.
package parcels

import (
	"errors"
	"time"

	"github.com/weirstream/weir/event/saga"
	"github.com/weirstream/weir/internal/test/suite/upgrade/trips"
	"github.com/weirstream/weir/serde"
	"github.com/weirstream/weir/stream"
)

// Scans is the topic of the signals. The other topics are those of package trips.
const Scans = "scans"

// forever keeps the sagas of a fixture from timing out or expiring.
const forever = 100 * 365 * 24 * time.Hour

func withScan(t trips.Trip, scan string) (trips.Trip, error) {
	if scan == "failed" {
		return t, stream.Permanent(errors.New(scan))
	}
	return trips.Trip{Results: append(t.Results, scan)}, nil
}

// Topology returns the job.
func Topology() *stream.Topology {
	top := stream.New("parcels")
	send := saga.Send(stream.NewTopic(trips.Commands, serde.String, serde.JSON[trips.Trip]()), stream.Identity[trips.Trip])
	scans := top.Stream(stream.NewTopic(Scans, serde.String, serde.String))
	saga.Saga[trips.Trip]{Name: "parcel", Replies: trips.Replies, Retain: forever, Steps: []saga.Step[trips.Trip]{
		{Name: "ship", Do: send, Pivot: true, Timeout: forever},
		{Name: "delivery", Do: saga.Await(scans, withScan), Timeout: forever},
		{Name: "bill", Do: send, Timeout: forever},
	}}.Run(top, top.Stream(stream.NewTopic(trips.Starts, serde.String, serde.JSON[trips.Trip]()))).
		To(stream.NewTopic(trips.Statuses, serde.String, serde.JSON[saga.Status[trips.Trip]]()))
	return top
}
