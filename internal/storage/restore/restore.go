// Package restore brings the rows in Pebble up to what the changelogs hold.
package restore

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/state"
)

// A Store is one store's partition to restore.
type Store struct {
	Topic    string        // its changelog
	Log      [16]byte      // the id of that topic
	Keeps    time.Duration // how long it keeps deletions
	Part     *state.Partition
	Sessions bool // its rows are sessions
}

// A Restorer restores partitions. It is safe for concurrent use.
type Restorer struct {
	Options  []kgo.Opt    // of the clients it makes
	Client   *kgo.Client  // to ask with
	Admin    *kadm.Client // the same
	Log      *slog.Logger
	Now      func() time.Time
	Progress *Progress

	BulkFrom  int64 // instead of the constant, unless 0
	BulkBytes int64 // of changes sorted at a time, for one task

	// Pace is told how many bytes were read, and may wait, unless it is nil.
	Pace func(ctx context.Context, bytes int64) error
}

// Progress counts what restoring has done, over all partitions.
type Progress struct {
	Restores  atomic.Int64 // partitions begun that had something to replay
	Records   atomic.Int64 // replayed
	Bytes     atomic.Int64
	Remaining atomic.Int64 // offsets still to go
	Rebuilt   atomic.Int64 // partitions whose local rows were too old to be of use

	// Replayed is told of records of a store that were replayed, unless it is nil.
	Replayed func(store string, records int64)
	// Lost is told of changelogs that have lost records, unless it is nil.
	Lost func(topic string)
}

const (
	// BatchChanges is how many changes are written to Pebble at a time.
	BatchChanges = 2000
	// BulkFrom is from how many offsets on they are sorted into tables instead,
	// each of which costs a sync of the disk.
	BulkFrom = 20_000
)

// Restore brings the stores of one task up to the ends of their changelogs. It
// must be called after the committed offsets were read from a stable group: the
// ends then include all that belongs to them.
func (r *Restorer) Restore(ctx context.Context, stores []Store) error {
	if len(stores) == 0 {
		return nil
	}
	names := make([]string, 0, len(stores))
	for _, s := range stores {
		names = append(names, s.Topic)
	}
	starts, err := r.Admin.ListStartOffsets(ctx, names...)
	if err != nil {
		return fmt.Errorf("cannot read the starts of changelogs: %w", err)
	}
	// The high watermarks, not the last stable offsets: a transaction may still
	// be open in the log, and its outcome matters.
	ends, err := r.Admin.ListEndOffsets(ctx, names...)
	if err != nil {
		return fmt.Errorf("cannot read the ends of changelogs: %w", err)
	}
	var jobs []*job
	for _, s := range stores {
		start, ok1 := starts.Lookup(s.Topic, s.Part.Number())
		end, ok2 := ends.Lookup(s.Topic, s.Part.Number())
		err := cmp.Or(start.Err, end.Err)
		if err == nil && !(ok1 && ok2) {
			err = kerr.UnknownTopicOrPartition
		}
		if err != nil {
			return fmt.Errorf("changelog %s, partition %d: cannot read its bounds: %w", s.Topic, s.Part.Number(), err)
		}
		if err := r.dropLost(ctx, s, start.Offset, end.Offset); err != nil {
			return err
		}
		if err := r.alignPosition(ctx, s, start.Offset, end.Offset); err != nil {
			return err
		}
		j, err := r.prepare(s, start.Offset, end.Offset)
		if err != nil {
			return err
		}
		if j.next < j.end {
			jobs = append(jobs, j)
		}
	}
	if len(jobs) == 0 {
		return nil
	}
	for _, j := range jobs {
		if j.end-j.next >= cmp.Or(r.BulkFrom, BulkFrom) {
			j.bulk = j.Part.Bulk(j.Sessions, r.BulkBytes/int64(len(jobs)))
		}
	}
	return r.replay(ctx, jobs)
}

// A job is one changelog partition to replay.
type job struct {
	Store
	next, end int64
	wall      int64 // ms since the epoch: as of when the rows are, until the end is reached
	asked     int64 // ms since the epoch: as of when they are then
	changes   []state.Change
	bulk      *state.Bulk // instead of changes, where there is much to replay
}

// prepare finds where to begin, after clearing rows that are of no use.
func (r *Restorer) prepare(s Store, start, end int64) (*job, error) {
	pos, ok, err := s.Part.Position()
	if err != nil {
		return nil, err
	}
	s.Part.Follow(s.Log)
	now := r.Now()
	j := &job{Store: s, next: start, end: end, wall: now.UnixMilli(), asked: now.UnixMilli()}
	age := now.Sub(time.UnixMilli(pos.Wall))
	oldest := s.Keeps / 2 // rows that were deleted before might live on
	switch {
	case !ok:
		err = s.Part.Clear() // rows without a position stand for nothing
	case pos.Log != s.Log, pos.Offset < start, pos.Offset > end+1, // the last marker may still be on its way
		pos.Offset < end && age > oldest:
		r.Log.Warn("local state is of no use any more: it is rebuilt from its changelog", "store", s.Part.Name(), "partition", s.Part.Number(),
			"position", pos.Offset, "log_start", start, "log_end", end, "age", age.Round(time.Second),
			"of_this_log", pos.Log == s.Log)
		r.Progress.Rebuilt.Add(1)
		err = s.Part.Clear()
	default:
		j.next, j.wall = pos.Offset, pos.Wall
		return j, nil
	}
	if err == nil { // rows without a position would not be found, should the process die soon and the task never come back
		err = s.Part.Restore(nil, state.Position{Offset: min(j.next, j.end), Wall: j.wall}, s.Sessions)
	}
	return j, err
}

// replay reads the jobs' partitions up to their ends.
func (r *Restorer) replay(ctx context.Context, jobs []*job) error {
	from := map[string]map[int32]kgo.Offset{}
	byPlace := map[string]*job{}
	for _, j := range jobs {
		from[j.Topic] = map[int32]kgo.Offset{j.Part.Number(): kgo.NewOffset().At(j.next)}
		byPlace[j.Topic] = j
		r.Progress.Restores.Add(1)
		r.Progress.Remaining.Add(j.end - j.next)
	}
	defer func() {
		for _, j := range jobs {
			r.Progress.Remaining.Add(j.next - j.end)
		}
	}()
	cl, err := r.reader(kgo.ConsumePartitions(from))
	if err != nil {
		return err
	}
	defer cl.Close()
	progress, told := r.Now(), r.Now()
	for open := len(jobs); open > 0; {
		pctx, cancel := context.WithTimeout(ctx, 5*time.Second)
		fetches := cl.PollFetches(pctx)
		cancel()
		if err := ctx.Err(); err != nil {
			return err
		}
		if err := fetchError(fetches); err != nil {
			return err
		}
		if fetches.NumRecords() > 0 {
			progress = r.Now()
		} else if waited := r.Now().Sub(progress); waited > 10*time.Second {
			r.Log.Warn("restoring waits, perhaps for a transaction to end that is open in a changelog", "topic", jobs[0].Topic,
				"partition", jobs[0].Part.Number(), "position", jobs[0].next, "end", jobs[0].end, "waited", waited.Round(time.Second))
		}
		before := r.Progress.Bytes.Load()
		if open, err = r.take(fetches, byPlace); err != nil {
			return err
		}
		if r.Pace != nil {
			if err := r.Pace(ctx, r.Progress.Bytes.Load()-before); err != nil {
				return err
			}
		}
		if now := r.Now(); open > 0 && now.Sub(told) > tellEvery {
			told = now
			r.tell(jobs)
		}
	}
	return nil
}

// reader returns a client that reads changelogs as far as they are committed.
func (r *Restorer) reader(more ...kgo.Opt) (*kgo.Client, error) {
	opts := append([]kgo.Opt{}, r.Options...)
	opts = append(opts, kgo.FetchIsolationLevel(kgo.ReadCommitted()), kgo.KeepControlRecords(), kgo.FetchMaxPartitionBytes(4<<20),
		kgo.ConsumeResetOffset(kgo.NoResetOffset()))
	return kgo.NewClient(append(opts, more...)...)
}

// tellEvery is how often a restore that takes long says how far it is.
const tellEvery = 5 * time.Second

func (r *Restorer) tell(jobs []*job) {
	for _, j := range jobs {
		if j.next < j.end {
			r.Log.Info("restoring", "store", j.Part.Name(), "partition", j.Part.Number(), "records_left", j.end-j.next,
				"records_left_in_all", r.Progress.Remaining.Load())
		}
	}
}

// ErrCut is returned when the head of a changelog was cut off while it was read.
// What was read before may be missing deletions: the next Restore begins anew.
var ErrCut = errors.New("its head was cut off meanwhile")

// fetchError returns the first error that the client does not mend by itself.
func fetchError(fetches kgo.Fetches) (err error) {
	fetches.EachError(func(topic string, partition int32, e error) { err = cmp.Or(err, partitionError(topic, partition, e)) })
	return err
}

// partitionError says what an error of fetching means to a restore; nil if nothing.
func partitionError(topic string, partition int32, err error) error {
	var lost *kgo.ErrDataLoss
	switch {
	case err == nil || errors.Is(err, context.DeadlineExceeded) || errors.Is(err, context.Canceled):
		return nil
	case errors.Is(err, kerr.OffsetOutOfRange):
		err = fmt.Errorf("%w: %w", ErrCut, err)
	case errors.As(err, &lost):
		err = fmt.Errorf("%w: %w", ErrLost, err)
	}
	return fmt.Errorf("changelog %s, partition %d: %w", topic, partition, err)
}
