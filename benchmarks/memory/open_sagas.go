package main

import (
	"context"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/event/saga"
	"github.com/weirstream/weir/serde"
	"github.com/weirstream/weir/stream"
)

// openSagas starts sagas, each of which sends a command and waits. A second run restores them from the changelog, and receives a reply
// for each. All are then still open, in their second step.
func openSagas(name string, count, limitMiB int) scenario {
	return scenario{
		name: name, records: count, outputs: count, limitMiB: limitMiB, topology: checkout, respond: replyTo,
		record: func(name string, i int) *kgo.Record { return orderRecord(name, i, count) },
	}
}

type order struct {
	Customer, Address string
	Items             []string
	Cents             int64
}

func orderRecord(name string, i, count int) *kgo.Record {
	const format = `{"Customer":"customer-%d","Address":"%d Long Street, 12345 Springfield","Items":["sku-%d","sku-%d"],"Cents":%d}`
	id := i * 7919 % count // a permutation, so that keys do not arrive in order
	value := fmt.Appendf(nil, format, id, i%997, i%10_007, i%101, 500+i%9000)
	return &kgo.Record{Topic: name + ".left", Key: fmt.Appendf(nil, "order-%012d", id), Value: value}
}

func checkout(name string) *stream.Topology {
	send := saga.Send(stream.NewTopic(name+".out", serde.String, serde.Int64), func(o order) int64 { return o.Cents })
	s := saga.Saga[order]{Name: "checkout", Replies: name + ".right"}
	for _, step := range []string{"reserve", "charge", "ship", "notify"} {
		s.Steps = append(s.Steps, saga.Step[order]{Name: step, Do: send, Timeout: 24 * time.Hour})
	}
	top := stream.New(name)
	s.Run(top, top.Stream(stream.NewTopic(name+".left", serde.String, serde.JSON[order]())))
	return top
}

func replyTo(r *kgo.Record) (*kgo.Record, error) {
	c, err := saga.CommandOf(r.Headers)
	return &kgo.Record{Topic: c.ReplyTo, Key: []byte(c.Key), Value: c.Reply(nil, nil)}, err
}

// measureResponses answers each output of the first run, and runs the job again on an empty state directory. Each response must cause
// one more output.
func (s scenario) measureResponses(ctx context.Context, broker string) error {
	cl, err := kgo.NewClient(kgo.SeedBrokers(broker))
	if err != nil {
		return err
	}
	defer cl.Close()
	first := kgo.AbortingFirstErrPromise(cl)
	err = s.readOutput(ctx, broker, s.outputs, func(r *kgo.Record) error {
		response, err := s.respond(r)
		if err == nil {
			cl.Produce(ctx, response, first.Promise())
		}
		return err
	})
	if err != nil {
		return err
	}
	if err := first.Err(); err != nil {
		return err
	}
	if err := s.runJob(ctx, broker, s.name+", restored"); err != nil {
		return err
	}
	return s.readOutput(ctx, broker, 2*s.outputs, nil)
}
