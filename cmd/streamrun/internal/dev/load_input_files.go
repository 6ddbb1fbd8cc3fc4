package dev

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/cmd/streamrun/internal/cli"
	"github.com/weirstream/weir/cmd/streamrun/internal/fileimport"
	"github.com/weirstream/weir/internal/job/describe"
	"github.com/weirstream/weir/internal/sys/sleep"
)

// loadFiles validates all files and then produces their records. With --speed, it returns the records for replay
// instead.
func (s *session) loadFiles(ctx context.Context, top *describe.Topology, specs []fileimport.Spec) (n int,
	deferred []*kgo.Record, err error) {
	s.dateTables(top, specs)
	loader := s.loader()
	var sets []*fileimport.Set
	defer func() {
		for _, set := range sets {
			err = errors.Join(err, set.Close())
		}
	}()
	for _, files := range byTopic(specs) {
		topic, ok := top.Topic(files[0].Topic)
		if !ok || !topic.Is(describe.Source) && !topic.Is(describe.GlobalTable) {
			return 0, nil, fmt.Errorf("--load %s=%s: the job does not read topic %s; it reads %s", files[0].Topic, files[0].File, files[0].Topic,
				cli.List(top.With(describe.Source, describe.GlobalTable)))
		}
		partitions, err := s.partitions(ctx, topic.Name)
		if err != nil {
			return 0, nil, err
		}
		set, err := loader.Check(ctx, topic, partitions, files)
		if err != nil {
			return 0, nil, err
		}
		sets = append(sets, set)
	}
	if s.o.speed > 0 {
		deferred, err = s.recordsToReplay(ctx, sets)
		return 0, deferred, err
	}
	for _, set := range sets {
		m, err := set.Write(ctx)
		if n += m; err != nil {
			return n, nil, err
		}
	}
	return n, nil, nil
}

// recordsToReplay returns the records of all sets in time order, and reports those whose pace --speed cannot set.
func (s *session) recordsToReplay(ctx context.Context, sets []*fileimport.Set) (all []*kgo.Record, err error) {
	for _, set := range sets {
		began := time.Now()
		records, err := set.Records(ctx)
		if err != nil {
			return nil, err
		}
		if haveTimeOfLoad(records, began, time.Now()) {
			fmt.Fprintf(s.errOut, "--speed has no effect on topic %s, whose records get the time of the load; name a time column with ?time=\n",
				records[0].Topic)
		}
		all = append(all, records...)
	}
	slices.SortStableFunc(all, func(a, b *kgo.Record) int { return a.Timestamp.Compare(b.Timestamp) })
	if dated := all[countUndated(all):]; len(dated) == 0 || dated[0].Timestamp.Equal(dated[len(dated)-1].Timestamp) {
		fmt.Fprintln(s.errOut, "--speed has no effect, because the loaded records do not differ in time")
	}
	return all, nil
}

// haveTimeOfLoad reports whether there are records, and all were dated while they were read.
func haveTimeOfLoad(records []*kgo.Record, began, ended time.Time) bool {
	isDated := func(r *kgo.Record) bool { return r.Timestamp.Before(began) || r.Timestamp.After(ended) }
	return len(records) > 0 && !slices.ContainsFunc(records, isDated)
}

// loader returns a Loader that prints notices and progress to standard error.
func (s *session) loader() *fileimport.Loader {
	l := &fileimport.Loader{Client: s.client, Notify: func(format string, args ...any) { fmt.Fprintf(s.errOut, format+"\n", args...) }}
	if !s.o.plain && s.errOut.IsTerminal() {
		l.Bar = s.errOut
	}
	return l
}

// byTopic groups specs by topic, in command-line order.
func byTopic(specs []fileimport.Spec) (list [][]fileimport.Spec) {
	for _, spec := range specs {
		i := slices.IndexFunc(list, func(l []fileimport.Spec) bool { return l[0].Topic == spec.Topic })
		if i < 0 {
			i, list = len(list), append(list, nil)
		}
		list[i] = append(list[i], spec)
	}
	return list
}

func (s *session) partitions(ctx context.Context, topic string) (int32, error) {
	details, err := s.admin.ListTopics(ctx, topic)
	if err == nil {
		err = details.Error()
	}
	if err != nil {
		return 0, fmt.Errorf("topic %s: %w", topic, err)
	}
	return int32(len(details[topic].Partitions)), nil
}

// countUndated returns the number of rows of undated tables at the start of sorted records.
func countUndated(records []*kgo.Record) (n int) {
	for n < len(records) && records[n].Timestamp.Equal(tableTime) {
		n++
	}
	return n
}

// replay produces records at the pace of their timestamps, accelerated by --speed. The rows of undated tables come at once.
func (s *session) replay(ctx context.Context, records []*kgo.Record) {
	began := time.Now()
	first := countUndated(records)
	for i, r := range records {
		due := began
		if i > first {
			due = began.Add(time.Duration(float64(r.Timestamp.Sub(records[first].Timestamp)) / s.o.speed))
		}
		if sleep.For(ctx, time.Until(due)) != nil {
			return
		}
		s.client.Produce(ctx, r, func(_ *kgo.Record, err error) {
			if err != nil && ctx.Err() == nil {
				s.log.Error("cannot produce an input record", "error", err)
			}
		})
	}
}
