package main

import (
	"context"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/weirstream/weir/event"
	"github.com/weirstream/weir/event/saga"
	"github.com/weirstream/weir/postgres"
	"github.com/weirstream/weir/postgres/eventstore"
	"github.com/weirstream/weir/stream"
)

// topology is the stream job. It reads the events that the relay publishes, updates the read model, and runs a saga for each order.
func (s *shop) topology() *stream.Topology {
	top := stream.New("checkout")
	top.Use(events)
	p := participants{postgres.NewParticipant(s.db)}

	published := top.Stream(s.orders.Topic())
	published.Into("summaries", s.orders.Project(summaries))
	progress := fulfillment(p).Run(top, published.OfType[Placed]())
	progress.Into("progress", postgres.Batch(s.db, s.recordProgress))

	p.serve(top)
	return top
}

const stepTimeout = 3 * time.Second

// fulfillment reserves stock, charges the card and ships. A parcel cannot be recalled, so shipping is the pivot.
func fulfillment(p participants) saga.Saga[Placed] {
	toWarehouse := saga.Send(warehouse, stream.Identity[Placed])
	toCarrier := saga.Send(carrier, stream.Identity[Placed])
	return saga.Saga[Placed]{
		Name:    "fulfillment",
		Replies: "fulfillment-replies",
		Steps: []saga.Step[Placed]{
			{Name: "reserve", Do: toWarehouse, Undo: toWarehouse, Timeout: stepTimeout},
			{Name: "charge", Do: saga.Call(p.charge), Undo: saga.Call(p.refund), Timeout: stepTimeout},
			{Name: "ship", Do: toCarrier, Pivot: true, Timeout: stepTimeout},
		},
	}
}

// recordProgress appends each transition of a saga to its order, in the transaction that stores the transition's Kafka offset.
func (s *shop) recordProgress(ctx context.Context, tx pgx.Tx, statuses []stream.Record[string, saga.Status[Placed]]) error {
	for _, status := range statuses {
		decide := func(Order) ([]Event, error) { return []Event{Progressed(status.Value)}, nil }
		ctx := event.WithTrace(ctx, status.Headers)
		if _, _, err := s.orders.Execute(ctx, tx, eventstore.ParseID(status.Key), event.Meta{}, decide); err != nil {
			return err
		}
	}
	return nil
}
