package dlq

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	clients "github.com/weirstream/weir/internal/kafka/client"
)

// Topic is a snapshot of a dead-letter topic's offset ranges and marks.
type Topic struct {
	Name string

	client  *kgo.Client
	admin   *kadm.Client
	catalog *clients.Catalog // metadata of redrive targets
	start   map[int32]int64
	end     map[int32]int64
	marks   map[int32][]mark // sorted by first offset
}

// mark closes a range of dead letters.
type mark struct {
	span
	status string
}

// pollTimeout is how long a read may make no progress before it fails.
const pollTimeout = 30 * time.Second

// Open reads the committed records of a dead-letter topic once and returns a snapshot of its marks.
func Open(ctx context.Context, client *kgo.Client, name string) (*Topic, error) {
	return openWith(ctx, client, clients.NewCatalog(kadm.NewClient(client)), name)
}

// openWith is like Open but uses a shared catalog.
func openWith(ctx context.Context, client *kgo.Client, catalog *clients.Catalog, name string) (*Topic, error) {
	t := &Topic{Name: name, client: client, admin: kadm.NewClient(client), catalog: catalog, marks: map[int32][]mark{}}
	var err error
	if t.start, t.end, err = t.bounds(ctx); err != nil {
		return nil, err
	}
	err = t.read(ctx, func(r *kgo.Record) error {
		if status, ok := header(r, markHeader); ok {
			list, _ := header(r, offsetsHeader)
			for _, s := range parseRanges(list) {
				t.marks[r.Partition] = append(t.marks[r.Partition], mark{s, status})
			}
		}
		return nil
	})
	for _, list := range t.marks {
		slices.SortFunc(list, func(a, b mark) int { return int(min(max(a.from-b.from, -1), 1)) })
	}
	return t, err
}

// bounds returns the log start offset and last stable offset of each partition.
func (t *Topic) bounds(ctx context.Context) (start, end map[int32]int64, err error) {
	starts, err := t.admin.ListStartOffsets(ctx, t.Name)
	if err == nil {
		err = starts.Error()
	}
	ends, eerr := t.admin.ListCommittedOffsets(ctx, t.Name)
	if eerr == nil {
		eerr = ends.Error()
	}
	if err := errors.Join(err, eerr); err != nil {
		if errors.Is(err, kerr.UnknownTopicOrPartition) {
			return nil, nil, fmt.Errorf("topic %s does not exist", t.Name)
		}
		return nil, nil, fmt.Errorf("topic %s: %w", t.Name, err)
	}
	return offsets(starts[t.Name]), offsets(ends[t.Name]), nil
}

func offsets(listed map[int32]kadm.ListedOffset) map[int32]int64 {
	out := make(map[int32]int64, len(listed))
	for p, o := range listed {
		out[p] = o.Offset
	}
	return out
}

// Holds reports whether id was below its partition's last stable offset when the topic was opened.
func (t *Topic) Holds(id ID) bool { return id.Offset < t.end[id.Partition] }

// status returns the status of a dead letter, or "" if it is open. Marks never overlap, because each Actor has read all
// earlier ones.
func (t *Topic) status(id ID) string {
	list := t.marks[id.Partition]
	i, found := slices.BinarySearchFunc(list, id.Offset, func(m mark, offset int64) int { return int(min(max(m.from-offset, -1), 1)) })
	if !found {
		i--
	}
	if i >= 0 && list[i].from <= id.Offset && id.Offset <= list[i].to {
		return list[i].status
	}
	return ""
}

// Each calls f for every open or closed dead letter, in offset order per partition, until f returns an error.
func (t *Topic) Each(ctx context.Context, f func(*Letter) error) error {
	return t.read(ctx, func(r *kgo.Record) error {
		if _, isMark := header(r, markHeader); isMark {
			return nil
		}
		l := parse(r)
		l.Status = t.status(l.ID)
		return f(l)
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
	from := map[int32]kgo.Offset{}
	left := map[int32]bool{}
	for p, end := range t.end {
		if t.start[p] < end {
			from[p], left[p] = kgo.NewOffset().At(t.start[p]), true
		}
	}
	if len(left) == 0 {
		return nil
	}
	opts := append(slices.Clone(t.client.Opts()), kgo.KeepControlRecords(),
		kgo.FetchIsolationLevel(kgo.ReadCommitted()), kgo.ConsumePartitions(map[string]map[int32]kgo.Offset{t.Name: from}))
	reader, err := kgo.NewClient(opts...)
	if err != nil {
		return err
	}
	defer reader.Close()
	for len(left) > 0 {
		pctx, cancel := context.WithTimeout(ctx, pollTimeout)
		fetches := reader.PollRecords(pctx, 10_000)
		cancel()
		if err := fetches.Err(); err != nil {
			return fmt.Errorf("cannot read topic %s to its end: %w", t.Name, err)
		}
		for it := fetches.RecordIter(); !it.Done(); {
			r := it.Next()
			end := t.end[r.Partition]
			if r.Offset >= end-1 {
				delete(left, r.Partition)
			}
			if r.Offset >= end || r.Attrs.IsControl() {
				continue
			}
			switch err := f(r); {
			case errors.Is(err, ErrStop):
				return nil
			case err != nil:
				return err
			}
		}
	}
	return nil
}
