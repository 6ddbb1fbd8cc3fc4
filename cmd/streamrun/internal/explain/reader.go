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

	readings     []*Snapshot // oldest first
	inventory    *inventory.Inventory
	inventoryEnd int64 // the end offset at which it was read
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
	s := r.Inspect(ctx, app)
	if s.Partitions, err = r.partitions(ctx, app); err != nil {
		return nil, err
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

// Inspect returns a snapshot that has only what Health needs. For it, Topology may be nil.
func (r *Reader) Inspect(ctx context.Context, app *inspect.App) *Snapshot {
	s := &Snapshot{Topology: r.Topology, Now: time.Now(), Group: *app}
	// An operator may lack access to the inventory, and the rest of the snapshot is still of use.
	if err := r.readInventory(ctx, s); err != nil {
		s.Unchecked = err.Error()
	}
	return s
}

// readInventory sets s.Inventory. It reads the topic only if that has grown, because each reading needs a new connection.
func (r *Reader) readInventory(ctx context.Context, s *Snapshot) error {
	log := inventory.Log{Topic: inventory.TopicOf(s.Group.Name), Options: r.Options}
	ends, err := r.Admin.ListEndOffsets(ctx, log.Topic)
	switch err = cmp.Or(err, ends.Error()); {
	case errors.Is(err, kerr.UnknownTopicOrPartition):
		r.inventory, r.inventoryEnd = nil, 0
		return nil
	case err != nil:
		return fmt.Errorf("cannot list the offsets of %s: %w", log.Topic, err)
	}
	if end, _ := ends.Lookup(log.Topic, 0); end.Offset != r.inventoryEnd {
		r.inventory, r.inventoryEnd, _, err = log.Read(ctx)
	}
	s.Inventory = r.inventory
	return err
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
