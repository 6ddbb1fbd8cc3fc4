package dev

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/cmd/streamrun/internal/cli"
	"github.com/weirstream/weir/cmd/streamrun/internal/load"
	"github.com/weirstream/weir/internal/job/describe"
	"github.com/weirstream/weir/internal/sys/sleep"
)

// loadFiles loads files as fast as possible, or returns their records if they
// are to be paced. It looks at all of them before it writes anything.
func (s *session) loadFiles(ctx context.Context, top *describe.Topology, specs []load.Spec) (n int, later []*kgo.Record, err error) {
	loader := s.loader()
	var sets []*load.Set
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
	for _, set := range sets {
		if s.o.speed > 0 {
			records, err := set.Records(ctx)
			if later = append(later, records...); err != nil {
				return n, nil, err
			}
			continue
		}
		m, err := set.Write(ctx)
		if n += m; err != nil {
			return n, nil, err
		}
	}
	slices.SortStableFunc(later, func(a, b *kgo.Record) int { return a.Timestamp.Compare(b.Timestamp) })
	return n, later, nil
}

// loader tells the user what it finds out.
func (s *session) loader() *load.Loader {
	l := &load.Loader{Client: s.client, Say: func(format string, args ...any) { fmt.Fprintf(s.errOut, format+"\n", args...) }}
	if !s.o.plain && s.errOut.IsTerminal() {
		l.Bar = s.errOut
	}
	return l
}

// byTopic puts together what goes to one topic, in the order of the command line.
func byTopic(specs []load.Spec) (list [][]load.Spec) {
	for _, spec := range specs {
		i := slices.IndexFunc(list, func(l []load.Spec) bool { return l[0].Topic == spec.Topic })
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

// pace writes records when their time has come: event time runs as fast as
// --speed says.
func (s *session) pace(ctx context.Context, records []*kgo.Record) {
	began := time.Now()
	for _, r := range records {
		due := began.Add(time.Duration(float64(r.Timestamp.Sub(records[0].Timestamp)) / s.o.speed))
		if sleep.For(ctx, time.Until(due)) != nil {
			return
		}
		s.client.Produce(ctx, r, func(_ *kgo.Record, err error) {
			if err != nil && ctx.Err() == nil {
				s.log.Error("a record could not be loaded", "error", err)
			}
		})
	}
}
