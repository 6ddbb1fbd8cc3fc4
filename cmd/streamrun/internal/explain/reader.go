package explain

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/checkpoint"
	"github.com/weirstream/weir/internal/job/describe"
	"github.com/weirstream/weir/internal/job/inspect"
	"github.com/weirstream/weir/internal/storage/inventory"
)

// history is how old the reading in Partition.Earlier may be, unless there is no newer one.
const history = 10 * time.Second

// A Reader takes snapshots of an application from the brokers. It is not safe for concurrent use.
type Reader struct {
	Admin    *kadm.Client
	Options  []kgo.Opt // for the consumer that reads the inventory
	Topology *describe.Topology

	readings []*Snapshot // oldest first
}

// Read returns a snapshot without Activity. In the first one, Partition.Earlier equals the current end offsets.
func (r *Reader) Read(ctx context.Context) (*Snapshot, error) {
	app, err := inspect.Describe(ctx, r.Admin, r.Topology.App, r.Topology)
	if errors.Is(err, inspect.ErrUnknown) {
		app, err = &inspect.App{Name: r.Topology.App}, nil
	}
	if err != nil {
		return nil, err
	}
	if len(app.DeniedTopics) > 0 {
		return nil, fmt.Errorf("cannot read the offsets of %s: %w", strings.Join(app.DeniedTopics, ", "), kerr.TopicAuthorizationFailed)
	}
	s := &Snapshot{Topology: r.Topology, Now: time.Now(), Group: *app}
	if s.Partitions, err = r.partitions(ctx, app); err != nil {
		return nil, err
	}
	if len(app.Members) == 0 {
		// An operator may lack access to the internal topics, and the rest of the snapshot is still of use.
		if err := cmp.Or(r.readRestore(ctx, s), r.findLostOffsets(ctx, s)); err != nil {
			s.Unchecked = err.Error()
		}
	}
	for len(r.readings) > 1 && s.Now.Sub(r.readings[0].Now) > history {
		r.readings = r.readings[1:]
	}
	if len(r.readings) > 0 {
		earlier := r.readings[0].Partitions
		for i, p := range s.Partitions {
			if at, ok := slices.BinarySearchFunc(earlier, p, comparePartitions); ok && earlier[at].High <= p.High {
				s.Partitions[i].Earlier = earlier[at].Ends
				s.Partitions[i].HasAdvanced = p.Position > earlier[at].Position
			}
		}
	}
	r.readings = append(r.readings, s)
	return s, nil
}

// readRestore sets s.Restore and s.Deployment from the inventory.
func (r *Reader) readRestore(ctx context.Context, s *Snapshot) error {
	log := inventory.Log{Topic: inventory.TopicOf(r.Topology.App), Options: r.Options}
	details, err := r.Admin.ListTopics(ctx, log.Topic)
	switch err = cmp.Or(err, details[log.Topic].Err); {
	case errors.Is(err, kerr.UnknownTopicOrPartition):
		return nil
	case err != nil:
		return fmt.Errorf("cannot describe topic %s: %w", log.Topic, err)
	}
	inv, _, _, err := log.Read(ctx)
	if inv != nil {
		s.Restore, s.Deployment = inv.Restoring, inspect.DeploymentOf(inv)
	}
	return err
}

// findLostOffsets sets s.WrittenWithoutOffsets. Tasks commit their start offsets before they write to any internal topic.
func (r *Reader) findLostOffsets(ctx context.Context, s *Snapshot) error {
	if slices.ContainsFunc(s.Group.Inputs, func(in inspect.Input) bool { return in.Committed >= 0 }) {
		return nil
	}
	for _, topic := range r.Topology.With(describe.InternalRoles...) {
		ends, err := r.Admin.ListEndOffsets(ctx, topic)
		if err = cmp.Or(err, ends.Error()); err != nil && !errors.Is(err, kerr.UnknownTopicOrPartition) {
			return fmt.Errorf("cannot list the offsets of %s: %w", topic, err)
		}
		for _, end := range ends[topic] {
			if end.Offset > 0 {
				s.WrittenWithoutOffsets = topic
				return nil
			}
		}
	}
	return nil
}

func comparePartitions(a, b Partition) int {
	return cmp.Or(strings.Compare(a.Topic, b.Topic), cmp.Compare(a.Partition, b.Partition))
}

// inputTopics returns the existing topics that tasks read.
func (r *Reader) inputTopics(ctx context.Context) (topics []string, err error) {
	var named []string
	if len(r.Topology.With(describe.Pattern)) == 0 {
		for _, sub := range r.Topology.Subs {
			named = append(named, sub.Reads()...)
		}
	}
	details, err := r.Admin.ListTopics(ctx, named...)
	if err != nil {
		return nil, fmt.Errorf("cannot list topics: %w", err)
	}
	for _, d := range details {
		switch {
		case !r.Topology.HasInput(d.Topic) || errors.Is(d.Err, kerr.UnknownTopicOrPartition):
		case d.Err != nil:
			return nil, fmt.Errorf("cannot describe topic %s: %w", d.Topic, d.Err)
		default:
			topics = append(topics, d.Topic)
		}
	}
	return topics, nil
}

func (r *Reader) partitions(ctx context.Context, app *inspect.App) (list []Partition, err error) {
	topics, err := r.inputTopics(ctx)
	if err != nil || len(topics) == 0 {
		return nil, err
	}
	starts, serr := r.Admin.ListStartOffsets(ctx, topics...)
	stables, lerr := r.Admin.ListCommittedOffsets(ctx, topics...)
	highs, herr := r.Admin.ListEndOffsets(ctx, topics...)
	if err := cmp.Or(serr, lerr, herr, starts.Error(), stables.Error(), highs.Error()); err != nil {
		return nil, fmt.Errorf("cannot list the offsets of %s: %w", strings.Join(topics, ", "), err)
	}
	highs.Each(func(high kadm.ListedOffset) {
		start, _ := starts.Lookup(high.Topic, high.Partition)
		stable, _ := stables.Lookup(high.Topic, high.Partition)
		ends := Ends{High: high.Offset, Stable: stable.Offset}
		list = append(list, Partition{
			Topic: high.Topic, Partition: high.Partition, Position: start.Offset, Meta: checkpoint.NoMeta, Ends: ends, Earlier: ends,
		})
	})
	slices.SortFunc(list, comparePartitions)
	for _, in := range app.Inputs {
		if at, ok := slices.BinarySearchFunc(list, Partition{Topic: in.Topic, Partition: in.Partition}, comparePartitions); ok {
			list[at].Position, list[at].Meta = max(in.Committed, list[at].Position), in.Meta
		}
	}
	return list, nil
}
