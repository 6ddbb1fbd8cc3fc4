package sim

import (
	"context"
	"errors"
	"slices"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/internal/test/kit/model/batch"
	"github.com/weirstream/weir/internal/test/kit/topogen"
)

// growSources processes the input up to some time, and moves the job to twice the partitions in its source topics. It leaves the job
// stopped, with the later input as a backlog.
func (g *group) growSources() error {
	r := g.r
	var split int64
	if len(r.Records) > 0 {
		split = pick(g.rng, r.Records...).Time
	}
	input := func(isLater bool) []*kgo.Record {
		part := slices.DeleteFunc(slices.Clone(r.want.Order), func(in batch.Input) bool { return in.Time > split != isLater })
		_, _, records := r.Input(batch.Result{Order: part})
		return records
	}
	if err := errors.Join(r.producer.load(input(false), nil), g.add(1+r.Peers), r.awaitProcessed(r.patience())); err != nil {
		return err
	}
	if err := g.stop(); err != nil {
		return err
	}
	location, err := g.takeSavepoint()
	if err != nil {
		return err
	}
	if err := r.doubleSourcePartitions(); err != nil {
		return err
	}
	return errors.Join(g.restoreFrom(location), r.loadBacklog(input(true)))
}

func (r *caseRun) doubleSourcePartitions() error {
	var topics []string
	for _, i := range r.release.Sources {
		if r.Nodes[i].Op != batch.Global {
			topics = append(topics, topogen.Topic(i))
		}
	}
	r.Partitions *= 2
	responses, err := kadm.NewClient(r.producer.plain).UpdatePartitions(context.Background(), r.Partitions, topics...)
	if err := errors.Join(err, responses.Error()); err != nil {
		return err
	}
	producer, err := newInputProducer(r) // the old one has cached the partition counts
	if err == nil {
		r.producer.close()
		*r.producer = *producer
	}
	return err
}
