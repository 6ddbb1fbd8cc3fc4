package dlq

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/internal/dataflow/flow"
	clients "github.com/weirstream/weir/internal/kafka/client"
	"github.com/weirstream/weir/internal/kafka/topicio"
)

// Topic is a snapshot of a dead-letter topic's offset ranges and marks.
type Topic struct {
	Name string

	client  *kgo.Client
	admin   *kadm.Client
	catalog *clients.Catalog // metadata of redrive targets
	offsets topicio.Ranges   // up to the last stable offsets
	marks   map[int32][]mark // sorted by first offset
}

// mark closes a range of dead letters.
type mark struct {
	span
	status string
	at     time.Time
}

// Open reads the committed records of a dead-letter topic once and returns a snapshot of its marks.
func Open(ctx context.Context, client *kgo.Client, name string) (*Topic, error) {
	return openWith(ctx, client, clients.NewCatalog(kadm.NewClient(client)), name)
}

// openWith is like Open but uses a shared catalog.
func openWith(ctx context.Context, client *kgo.Client, catalog *clients.Catalog, name string) (*Topic, error) {
	t := &Topic{Name: name, client: client, admin: kadm.NewClient(client), catalog: catalog, marks: map[int32][]mark{}}
	if err := t.listOffsets(ctx); err != nil {
		return nil, err
	}
	err := t.read(ctx, func(r *kgo.Record) error {
		if status, ok := header(r, markHeader); ok {
			list, _ := header(r, offsetsHeader)
			for _, s := range parseRanges(list) {
				t.marks[r.Partition] = append(t.marks[r.Partition], mark{s, status, r.Timestamp})
			}
		}
		return nil
	})
	for _, list := range t.marks {
		slices.SortFunc(list, func(a, b mark) int { return int(min(max(a.from-b.from, -1), 1)) })
	}
	return t, err
}

func (t *Topic) listOffsets(ctx context.Context) (err error) {
	t.offsets, err = topicio.Bounds(ctx, t.client, topicio.LastStable, t.Name)
	if errors.Is(err, kerr.UnknownTopicOrPartition) && strings.HasSuffix(t.Name, flow.LateTopicSuffix) {
		t.offsets = nil // the job has yet to create it
		return nil
	}
	return explainMissing(t.Name, err)
}

func explainMissing(topic string, err error) error {
	if errors.Is(err, kerr.UnknownTopicOrPartition) {
		return fmt.Errorf("topic %s does not exist", topic)
	}
	return err
}

// Holds reports whether id was below its partition's last stable offset when the topic was opened.
func (t *Topic) Holds(id ID) bool {
	return id.Offset < t.offsets[clients.Partition(t.Name, id.Partition)].To
}

// markOf returns the mark of a dead letter, or zero if it is open. Marks never overlap, because each Actor has read all
// earlier ones.
func (t *Topic) markOf(id ID) mark {
	list := t.marks[id.Partition]
	i, found := slices.BinarySearchFunc(list, id.Offset, func(m mark, offset int64) int { return int(min(max(m.from-offset, -1), 1)) })
	if !found {
		i--
	}
	if i >= 0 && list[i].from <= id.Offset && id.Offset <= list[i].to {
		return list[i]
	}
	return mark{}
}

// Each calls f for every open or closed dead letter, in offset order per partition, until f returns an error.
func (t *Topic) Each(ctx context.Context, f func(*Letter) error) error {
	return t.eachWithTime(ctx, func(l *Letter, _ time.Time) error { return f(l) })
}

func (t *Topic) eachWithTime(ctx context.Context, f func(l *Letter, written time.Time) error) error {
	return t.read(ctx, func(r *kgo.Record) error {
		if _, isMark := header(r, markHeader); isMark {
			return nil
		}
		l := Parse(r)
		l.Status = t.markOf(l.ID).status
		return f(l, r.Timestamp)
	})
}

// ErrStop can be returned by the callback of Each to stop the iteration without an error.
var ErrStop = errors.New("stop")

// Find returns the dead letter with the given ID.
func (t *Topic) Find(ctx context.Context, id ID) (found *Letter, err error) {
	err = t.Each(ctx, func(l *Letter) error {
		if l.ID == id {
			found = l
			return ErrStop
		}
		return nil
	})
	if err == nil && found == nil {
		err = fmt.Errorf("topic %s has no dead letter %v", t.Name, id)
	}
	return found, err
}

// read calls f with every committed record.
func (t *Topic) read(ctx context.Context, f func(*kgo.Record) error) error {
	for r, err := range topicio.Scan(ctx, t.client.Opts(), t.offsets) {
		if err == nil {
			err = f(r)
		}
		if errors.Is(err, ErrStop) {
			break
		} else if err != nil {
			return err
		}
	}
	return nil
}
