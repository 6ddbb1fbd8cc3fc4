package take

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strconv"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/internal/dataflow/flow"
	"github.com/weirstream/weir/internal/dataflow/repartition"
	"github.com/weirstream/weir/internal/kafka/client"
	"github.com/weirstream/weir/internal/storage/inventory"
	"github.com/weirstream/weir/internal/storage/savepoint"
)

// logCopy spools repartition topics and database logs to files. They must be copied before the cut, because the job purges them after it.
type logCopy struct {
	subject *subject
	dir     string
	client  *client.Consumer
	spools  map[client.TopicPartition]*spool
}

// spool holds committed records of one partition in offset order.
type spool struct {
	file      *os.File
	encoder   *savepoint.Encoder
	consuming bool
	from      int64 // no record is missing between this offset and next
	next      int64 // offset of the next record to copy
	dataEnd   int64 // offset after the last record that is not a watermark record
}

func openLogCopy(t *taker, s *subject, dir string) (c *logCopy, err error) {
	c = &logCopy{subject: s, dir: dir, spools: map[client.TopicPartition]*spool{}}
	if err := errors.Join(os.RemoveAll(dir), os.Mkdir(dir, 0o700)); err != nil {
		return nil, err
	}
	if c.client, err = client.NewConsumer(client.ReaderBytes, t.consumerOptions()...); err != nil {
		return nil, err
	}
	for i, p := range s.partitions(s.withRole(inventory.Repartition, inventory.DatabaseLog)...) {
		file, err := os.Create(filepath.Join(dir, strconv.Itoa(i)))
		if err != nil {
			return nil, errors.Join(err, c.close())
		}
		c.spools[p] = &spool{file: file, encoder: savepoint.NewEncoder(file)}
	}
	return c, nil
}

func (c *logCopy) close() (err error) {
	c.client.Close()
	for _, s := range c.spools {
		err = errors.Join(err, s.file.Close())
	}
	return errors.Join(err, os.RemoveAll(c.dir))
}

// neededFrom returns the first offset of a partition that belongs in a savepoint.
func (p *positions) neededFrom(at client.TopicPartition) int64 {
	return max(p.offsets[at].Offset, p.starts[at])
}

// check returns errChanged unless each spool holds exactly the needed records. Only lost records or rewound offsets can cause that.
func (c *logCopy) check(at *positions) error {
	for p, s := range c.spools {
		if s.from > at.neededFrom(p) || s.next > at.ends[p] {
			return fmt.Errorf("%w: %v was truncated, or its offset was reset", errChanged, p)
		}
	}
	return nil
}

func (c *logCopy) catchUp(ctx context.Context, at *positions, ends map[client.TopicPartition]int64) (*client.TopicPartition, error) {
	add := map[string]map[int32]kgo.Offset{}
	for p, s := range c.spools {
		if from := at.neededFrom(p); from > s.next {
			s.from, s.next = from, from
		}
		if !s.consuming {
			if add[p.Topic] == nil {
				add[p.Topic] = map[int32]kgo.Offset{}
			}
			add[p.Topic][p.Partition], s.consuming = kgo.NewOffset().At(s.next), true
		}
	}
	c.client.AddConsumePartitions(add)
	for stalled := false; ; {
		behind := c.findBehind(ends)
		if behind == nil || stalled {
			return behind, nil
		}
		fetches, err := poll(ctx, c.client.PollFetches)
		stalled = fetches.NumRecords() == 0
		fetches.EachPartition(func(f kgo.FetchTopicPartition) {
			if s := c.spools[client.Partition(f.Topic, f.Partition)]; s != nil && err == nil {
				err = c.apply(s, f)
				stalled = stalled || !s.consuming
			}
		})
		if err != nil {
			return nil, err
		}
	}
}

func (c *logCopy) findBehind(ends map[client.TopicPartition]int64) *client.TopicPartition {
	for p, s := range c.spools {
		if s.next < ends[p] {
			return &p
		}
	}
	return nil
}

func (c *logCopy) apply(s *spool, f kgo.FetchTopicPartition) error {
	p := client.Partition(f.Topic, f.Partition)
	for _, r := range f.Records {
		if r.Offset < s.next {
			continue
		}
		if s.next = r.Offset + 1; r.Attrs.IsControl() {
			continue
		}
		if !flow.IsWatermarkRecord(r.Headers) {
			s.dataEnd = s.next
		}
		record := savepoint.Record{Offset: r.Offset, Timestamp: r.Timestamp.UnixMilli(), Key: r.Key, Value: r.Value, Headers: r.Headers}
		if err := s.encoder.Encode(record); err != nil {
			return fmt.Errorf("%v, offset %d: cannot copy the record: %w", p, r.Offset, err)
		}
	}
	_, truncated := errors.AsType[*kgo.ErrDataLoss](f.Err)
	switch {
	case truncated:
		return fmt.Errorf("%w: %w", errChanged, f.Err)
	case errors.Is(f.Err, kerr.OffsetOutOfRange): // the job has purged the records; the next catchUp skips them
		c.client.RemoveConsumePartitions(map[string][]int32{p.Topic: {p.Partition}})
		s.consuming = false
	case f.Err != nil && !client.IsTransient(f.Err):
		return fmt.Errorf("%v: cannot fetch records: %w", p, f.Err)
	}
	return nil
}

// checkDrained returns a rejection if a repartition topic that is in use holds unprocessed data, or a task is closing windows.
func (c *logCopy) checkDrained(at *positions) error {
	s := c.subject
	for _, p := range s.partitions(s.inputs()...) {
		if s.inventory.Topics[p.Topic].Unused != nil {
			continue
		}
		if spool := c.spools[p]; spool != nil && spool.dataEnd > at.neededFrom(p) {
			return rejectf("%v has unprocessed records", p)
		}
	}
	return at.checkNotClosing(s)
}

// each calls add for the unprocessed records of a partition. The reader of an ordered topic has processed some above its committed offset.
func (c *logCopy) each(p client.TopicPartition, at *positions, add func(savepoint.Record) error) error {
	from := at.neededFrom(p)
	position, err := repartition.ParsePosition(at.offsets[p].Meta.Order)
	if err != nil {
		return fmt.Errorf("%v: %w", p, err)
	}
	isProcessed := func(r savepoint.Record) bool {
		return r.Offset < from || position.Processed(&kgo.Record{Offset: r.Offset, Timestamp: time.UnixMilli(r.Timestamp), Headers: r.Headers})
	}
	s := c.spools[p]
	if err := s.encoder.Flush(); err != nil {
		return err
	}
	if _, err := s.file.Seek(0, io.SeekStart); err != nil {
		return err
	}
	for d := savepoint.NewDecoder(s.file); ; {
		r, err := d.Decode()
		if err == io.EOF {
			return nil
		}
		if err == nil && !isProcessed(r) {
			err = add(r)
		}
		if err != nil {
			return err
		}
	}
}
