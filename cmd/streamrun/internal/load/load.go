// Package load writes the records of files to topics: of files as people save
// them. The same content gives the same records however it was saved, or an error
// that names file, line and cause.
//
// Each file is read twice. First all of it is looked at, and nothing is written
// before all files are found to be right; then it is written as it is read, so that
// its size does not matter.
package load

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/internal/dataflow/flow"
	"github.com/weirstream/weir/internal/job/describe"
)

// A Loader loads files.
type Loader struct {
	Client *kgo.Client                      // with a ManualPartitioner
	Say    func(format string, args ...any) // what was found out about a file, and its user may see otherwise
	Bar    io.Writer                        // a terminal for a progress bar, or nil
}

// A Set is the files of one topic: their records follow each other.
type Set struct {
	loader     *Loader
	topic      describe.Topic
	partitions int32
	files      []*file
	filling    *filling
	bar        progress
}

// Check reads files for a topic from beginning to end, and writes nothing. The Set
// must be closed, unless there is an error.
func (l *Loader) Check(ctx context.Context, topic describe.Topic, partitions int32, specs []Spec) (*Set, error) {
	s, err := l.open(ctx, topic, partitions, specs)
	if err == nil {
		err = s.check(ctx, specs)
	}
	if err != nil {
		return nil, errors.Join(err, s.Close())
	}
	return s, nil
}

func (s *Set) check(ctx context.Context, specs []Spec) (err error) {
	defer s.bar.clear()
	var names []string
	for _, spec := range specs {
		names = append(names, spec.File)
	}
	if s.filling, err = newFilling(ctx, s.loader.Client, s.topic.Name, strings.Join(names, ",")); err != nil {
		return err
	}
	return s.filling.check(func(begin func(), use func(*kgo.Record) error) error { return s.look(ctx, begin, use) })
}

func (l *Loader) open(ctx context.Context, topic describe.Topic, partitions int32, specs []Spec) (*Set, error) {
	s := &Set{loader: l, topic: topic, partitions: partitions, bar: progress{w: l.Bar}}
	if topic.Takes != nil && topic.Takes.Partitioner == "own" && partitions > 1 {
		return s, fmt.Errorf("topic %s is placed by a function of the job's program (PartitionBy), which is not known here: write to it with "+
			"that program, or give the topic one partition", topic.Name)
	}
	columns := columnsOf{} // the same in all files
	for _, spec := range specs {
		in, err := openInput(ctx, spec.File)
		f := &file{spec: spec, topic: topic, in: in, fit: newFitter(spec, topic.Takes == nil), read: s.bar.add}
		f.fit.columns = columns
		f.say = func(format string, args ...any) {
			s.bar.clear()
			l.Say("%s: %s", in.name, fmt.Sprintf(format, args...))
		}
		if s.files = append(s.files, f); err != nil {
			return s, f.named(0, err)
		}
	}
	return s, nil
}

// Close removes what Check made.
func (s *Set) Close() error {
	var errs []error
	for _, f := range s.files {
		errs = append(errs, f.in.close())
	}
	return errors.Join(errs...)
}

// look reads all files until nothing is open: what a column holds may be seen from
// its last row only. use is then told of each record, behind the last begin.
func (s *Set) look(ctx context.Context, begin func(), use func(*kgo.Record) error) error {
	for {
		begin()
		err := s.each(ctx, "looking at", use)
		for _, f := range s.files {
			f.say = func(string, ...any) {} // it was said
		}
		if err == nil {
			break
		}
		if !errors.Is(err, errAgain) {
			return err
		}
	}
	for _, f := range s.files {
		if err := f.settled(); err != nil {
			return err
		}
		for _, note := range f.notes() {
			s.bar.clear()
			s.loader.Say("%s: %s", f.in.name, note)
		}
	}
	return nil
}

// placing gives each record its partition.
func (s *Set) placing(use func(*kgo.Record) error) func(*kgo.Record) error {
	partitioner, window, n := flow.Murmur2, 0, 0
	if s.topic.Takes != nil && s.topic.Takes.Partitioner == "crc32" {
		partitioner = flow.CRC32
	}
	if s.topic.Takes != nil {
		window = s.topic.Takes.Window
	}
	return func(r *kgo.Record) error {
		r.Partition = int32(n % int(s.partitions))
		if r.Key != nil {
			r.Partition = partitioner.Place(r.Key[:max(0, len(r.Key)-window)], s.partitions)
		}
		n++
		return use(r)
	}
}

func (s *Set) each(ctx context.Context, doing string, use func(*kgo.Record) error) error {
	defer s.bar.clear()
	place := s.placing(use)
	for _, f := range s.files {
		s.bar.start(doing+" "+f.in.name, f.in.size)
		if err := f.each(ctx, place); err != nil {
			return err
		}
	}
	return nil
}

// Write writes the records that the topic does not hold yet, and returns their
// number.
func (s *Set) Write(ctx context.Context) (int, error) {
	n, err := s.filling.write(ctx, func(use func(*kgo.Record) error) error { return s.each(ctx, "loading", use) })
	if errors.Is(err, errAgain) {
		err = fmt.Errorf("--load %s was changed while it was read: load it again, with another --state-dir", s.filling.data)
	}
	return n, err
}

// Records returns all records, for who wants to write them at his own pace.
func (s *Set) Records(ctx context.Context) (list []*kgo.Record, err error) {
	err = s.each(ctx, "loading", func(r *kgo.Record) error {
		if r.Timestamp.IsZero() {
			r.Timestamp = time.Now()
		}
		list = append(list, r)
		return nil
	})
	return slices.Clip(list), err
}
