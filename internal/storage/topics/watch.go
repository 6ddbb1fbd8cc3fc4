package topics

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
)

// A Watch sees to it that an application's topics stay what they were when it
// started. The client goes on asking for the topic that it knew when one is
// deleted and made again, and nobody reads partitions that are added: the
// application would stand still, or leave records out, and look healthy.
type Watch struct {
	Every time.Duration // WatchEvery unless set

	keeper *Keeper
	layout *Layout
	ids    map[string]kadm.TopicID
}

// WatchEvery is how often topics are looked at.
const WatchEvery = 5 * time.Second

// sure is how many looks in a row must find a change: a broker that has just
// started may still know of former topics.
const sure = 3

// Watch returns the watch over the topics that Prepare has found or made.
func (k *Keeper) Watch(l *Layout) *Watch {
	w := &Watch{keeper: k, layout: l, ids: map[string]kadm.TopicID{}}
	for _, name := range slices.AppendSeq(k.userTopics(), maps.Keys(l.Counts)) {
		w.ids[name] = k.Catalog.ID(name)
	}
	for _, n := range k.Plan.Nodes {
		if n.Matched { // others may come and go: see Match
			delete(w.ids, n.Topic)
		}
	}
	return w
}

// Run looks at the topics until ctx ends, and returns how one has changed.
func (w *Watch) Run(ctx context.Context) error {
	every := cmp.Or(w.Every, WatchEvery)
	next := time.NewTimer(every)
	defer next.Stop()
	for seen := 0; ; {
		select {
		case <-ctx.Done():
			return nil
		case <-next.C:
		}
		found, err := w.keeper.Admin.ListTopics(ctx, slices.Sorted(maps.Keys(w.ids))...)
		if err != nil { // brokers that cannot be asked are the workers' concern
			next.Reset(every)
			continue
		}
		change := w.changed(found)
		if change == nil {
			seen = 0
			next.Reset(every)
			continue
		}
		if seen++; seen == sure {
			return change
		}
		next.Reset(min(every, time.Second))
	}
}

// changed says how topics differ from what they were.
func (w *Watch) changed(found kadm.TopicDetails) error {
	var errs []error
	for _, t := range found.Sorted() {
		switch was, ours := w.layout.Counts[t.Topic]; {
		case errors.Is(t.Err, kerr.UnknownTopicOrPartition):
			errs = append(errs, fmt.Errorf("topic %s was deleted while the app ran: %s", t.Topic, w.replaced(t.Topic)))
		case t.Err != nil: // it cannot be told now
		case t.ID != w.ids[t.Topic]:
			errs = append(errs, fmt.Errorf("topic %s was deleted and made again while the app ran (its id was %v and is %v): %s",
				t.Topic, w.ids[t.Topic], t.ID, w.replaced(t.Topic)))
		case ours && int32(len(t.Partitions)) != was:
			count := func(topic string) int32 { return int32(len(found[topic].Partitions)) }
			errs = append(errs, &GrowthError{topic: t.Topic, from: was, to: count(t.Topic), remedy: w.resized(count)})
		}
	}
	return errors.Join(errs...)
}

// replaced says what to do about a topic that is not there any more.
func (w *Watch) replaced(topic string) string {
	if _, ours := w.layout.Counts[topic]; ours {
		return "offsets and state stand for records that are gone; reset the application, then start it"
	}
	return "what was written to it is gone; see that it is there, then start the application, which goes on with what comes next"
}

// resized says what to do about topics that have other partitions.
func (w *Watch) resized(count func(topic string) int32) string {
	l, err := Lay(w.keeper.Plan, count)
	unfit := func(t wanted) bool {
		has := count(t.name)
		return t.partitions != has && !(t.grows && t.partitions > has)
	}
	if err == nil && !slices.ContainsFunc(w.keeper.internal(l), unfit) {
		return "start the application again, and it reads the new ones from their beginning"
	}
	return "equal keys would no longer meet their state; reset the application, then start it"
}
