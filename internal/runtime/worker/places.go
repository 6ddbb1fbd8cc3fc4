package worker

import (
	"cmp"
	"time"

	"github.com/weirstream/weir/internal/dataflow/copartition"
	"github.com/weirstream/weir/internal/dataflow/graph"
)

// places are samples of the keys of topics, from which it is seen whether equal
// keys are on equal partitions. Where they are not, joins find little, and counts
// are split, without an error.
type places struct {
	samples map[string]*copartition.Sample // by topic
	since   map[*graph.Sub]time.Time       // sub-topologies of which something is still to be said, and since when
}

// enoughKeysIn is how long more keys are waited for where a few are apart: only then can it be said which topic is to blame.
const enoughKeysIn = 10 * time.Second

// sampled takes what tasks have sampled since it was last called, and notes about which sub-topologies more is known now.
func (w *Worker) sampled(now time.Time) {
	p := &w.silence.places
	for _, t := range w.running {
		for _, k := range t.TakeKeys() {
			if p.since == nil {
				p.since = map[*graph.Sub]time.Time{}
			}
			if sub := w.cfg.Plan.Subs[t.ID.Sub]; p.since[sub].IsZero() {
				p.since[sub] = now
			}
			w.sample(k.Topic).Add(k.Key, t.ID.Partition)
		}
	}
}

func (w *Worker) sample(topic string) *copartition.Sample {
	p := &w.silence.places
	s := p.samples[topic]
	if s == nil {
		if p.samples == nil {
			p.samples = map[string]*copartition.Sample{}
		}
		s = &copartition.Sample{Topic: topic, Partitions: w.cfg.Layout.Partitions(topic)}
		p.samples[topic] = s
	}
	return s
}

// tellOfPlaces says which topics that meet in a store have equal keys on different
// partitions, once in an instance.
func (w *Worker) tellOfPlaces(now time.Time) {
	w.sampled(now)
	for sub, since := range w.silence.places.since {
		if w.tellOfSources(sub, now.Sub(since) >= enoughKeysIn) {
			delete(w.silence.places.since, sub)
		}
	}
}

// tellOfSources does so for one sub-topology. It reports false where more keys are needed to say it well, unless that must do.
func (w *Worker) tellOfSources(sub *graph.Sub, must bool) (all bool) {
	all = true
	for i, n := range sub.Sources {
		a := w.placesOf(n)
		if key, torn := a.Torn(); torn && len(sub.Stores) > 0 && w.cfg.Told.first(splitTopic, a.Topic, "") {
			w.cfg.Log.Warn("a topic has equal keys on several partitions, so that what is kept by key is split: its writers place keys "+
				"differently, or partitions were added; put Repartition in front of it", "topic", a.Topic, "key", key)
		}
		for _, other := range sub.Sources[i+1:] {
			if n.Own != nil || other.Own != nil || !sub.Meets() { // functions with names were compared when the topology was built
				continue
			}
			b := w.placesOf(other)
			switch m := copartition.Compare(a, b); {
			case m == nil:
			case !must && !(a.Enough() && b.Enough()):
				all = false
			case w.cfg.Told.first(apartTopics, a.Topic, b.Topic):
				w.cfg.Log.Warn("topics that are joined have equal keys on different partitions, where they do not meet: put Repartition in front of "+
					remedy(a, b, m), "topic", m.A, "placed by", cmp.Or(m.ByA, unknown), "other", m.B, "other placed by", cmp.Or(m.ByB, unknown),
					"key", m.Key, "partition", m.KeyInA, "partition in the other", m.KeyInB)
			}
		}
	}
	return all
}

const unknown = "a function that is not known"

// remedy names the topics to repartition: those that are not placed as Weir does.
func remedy(a, b *copartition.Sample, m *copartition.Mismatch) string {
	switch {
	case a.Written != nil || m.ByA == copartition.Murmur2.Name:
		return b.Topic
	case b.Written != nil || m.ByB == copartition.Murmur2.Name:
		return a.Topic
	}
	return a.Topic + " and of " + b.Topic
}

// placesOf is what is known of the keys of a source.
func (w *Worker) placesOf(n *graph.Node) *copartition.Sample {
	s := w.sample(w.cfg.Plan.TopicOf(n))
	if n.Kind == graph.RepartitionSource {
		s.Written = copartition.Of(n.Partitioner)
	}
	return s
}
