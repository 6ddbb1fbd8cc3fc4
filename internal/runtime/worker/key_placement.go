package worker

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/weirstream/weir/internal/data/remedy"
	"github.com/weirstream/weir/internal/dataflow/copartition"
	"github.com/weirstream/weir/internal/dataflow/graph"
	"github.com/weirstream/weir/internal/dataflow/task"
	"github.com/weirstream/weir/internal/sys/errclass"
)

// ErrMisplacedKeys matches the errors of keySamples.
var ErrMisplacedKeys = errors.New("equal keys are in different tasks")

// keySamples checks that equal keys reach the same task. If they do not, joins miss matches and aggregates are split.
//
// It belongs to the worker goroutine.
type keySamples struct {
	cfg          *Config
	samples      map[string]*copartition.Sample // by topic
	pendingSince map[*graph.Sub]time.Time       // when each sub-topology first had unchecked samples
}

// keySampleTimeout is how long to wait for more keys if few are misplaced. Those may turn out to be
// exceptions, such as heartbeats that are sent to every partition.
const keySampleTimeout = 10 * time.Second

// collectKeys takes the keys that the tasks have sampled, and marks their sub-topologies for checking.
func (p *keySamples) collectKeys(running []*task.Task, now time.Time) {
	for _, t := range running {
		for _, k := range t.TakeKeys() {
			if !p.sample(k.Topic).Add(k.Key, t.ID.Partition) {
				continue // a check hashes the whole sample, and would give the same result
			}
			if p.pendingSince == nil {
				p.pendingSince = map[*graph.Sub]time.Time{}
			}
			if sub := p.cfg.Plan.Subs[t.ID.Sub]; p.pendingSince[sub].IsZero() {
				p.pendingSince[sub] = now
			}
		}
	}
}

func (p *keySamples) sample(topic string) *copartition.Sample {
	s := p.samples[topic]
	if s == nil {
		if p.samples == nil {
			p.samples = map[string]*copartition.Sample{}
		}
		s = &copartition.Sample{Topic: topic, Partitions: p.cfg.Layout.Partitions(topic)}
		p.samples[topic] = s
	}
	return s
}

// check returns an error if the keys that the tasks have read show that the inputs of a store are misplaced. The worker calls it before it
// commits their results.
func (p *keySamples) check(running []*task.Task, now time.Time) error {
	p.collectKeys(running, now)
	for sub, since := range p.pendingSince {
		done, err := p.checkSources(sub, now.Sub(since) >= keySampleTimeout)
		if err != nil {
			return errclass.Refused(errclass.Mark(err, ErrMisplacedKeys))
		}
		if done {
			delete(p.pendingSince, sub)
		}
	}
	return nil
}

// checkSources checks one sub-topology. Unless force is set, it is not done if only one or two keys are misplaced.
func (p *keySamples) checkSources(sub *graph.Sub, force bool) (done bool, _ error) {
	done = true
	sources := slices.DeleteFunc(slices.Clone(sub.Sources), func(n *graph.Node) bool { return len(sub.KeyUsers(n)) == 0 })
	for i, n := range sources {
		a := p.sourceSample(n)
		// A key of a SQL table is one row, so it has none of the exceptions that the sample otherwise tolerates.
		hasRows := slices.ContainsFunc(sub.KeyUsers(n), func(user *graph.Node) bool { return user.RowCheck != nil })
		if isSplit := a.HasSplitKeys() || (hasRows && a.HasSplitKey()); isSplit && n.Kind == graph.Source {
			return false, remedy.NewProblem(fmt.Sprintf("topic %s has equal keys in several partitions, which splits their state: its "+
				"producers use different partitioners, or partitions were added", a.Topic), p.startAgain(n))
		}
		for _, other := range sources[i+1:] {
			meets := slices.ContainsFunc(sub.KeyUsers(n), func(user *graph.Node) bool { return slices.Contains(sub.KeyUsers(other), user) })
			if !meets || n.CustomPartitioner != nil || other.CustomPartitioner != nil { // Build has compared the names of custom ones
				continue
			}
			b := p.sourceSample(other)
			switch m := copartition.Compare(a, b); {
			case m == nil:
			case !force && m.Keys < copartition.MinKeys:
				done = false
			default:
				return false, remedy.NewProblem(fmt.Sprintf("topics %s and %s are not co-partitioned, so records with equal keys do not "+
					"meet: %s places a key in partition %d of the first, and %s in partition %d of the second", m.A, m.B,
					cmp.Or(m.ByA, unknownPartitioner), m.KeyInA, cmp.Or(m.ByB, unknownPartitioner), m.KeyInB),
					p.advice(sub, n, other, m))
			}
		}
	}
	return done, nil
}

const unknownPartitioner = "an unknown partitioner"

// advice moves a stream to its table if it can. The table has been loaded by now, and its rows stay where they are.
func (p *keySamples) advice(sub *graph.Sub, a, b *graph.Node, m *copartition.Mismatch) string {
	byA, byB := m.ByA, m.ByB
	if a.FeedsTable {
		a, b, byA, byB = b, a, byB, byA
	}
	switch placed := copartition.Named(byB); {
	case b.FeedsTable && !a.FeedsTable && a.Kind == graph.Source && placed != nil && p.cfg.Plan.Language() != remedy.SQL:
		advice := fmt.Sprintf("add Repartition(name, stream.PlacedBy(stream.%s)) directly after the source of %s, and declare topic %s with "+
			"PlacedBy(stream.%[1]s)", placed.Constant, a.Topic, b.Topic)
		if slices.ContainsFunc(sub.KeyUsers(a), func(n *graph.Node) bool { return n.Store != nil }) { // its rows would not move with their keys
			advice += thenReset
		}
		return advice
	case a.Kind != graph.Source || byA == copartition.Murmur2.Name:
		return p.startAgain(b)
	case b.Kind != graph.Source || byB == copartition.Murmur2.Name:
		return p.startAgain(a)
	}
	return p.startAgain(a, b)
}

const thenReset = "; then run streamrun reset, because the state may have misplaced keys"

func (p *keySamples) startAgain(sources ...*graph.Node) string {
	var topics []string
	for _, n := range sources {
		topics = append(topics, p.cfg.Plan.TopicOf(n))
	}
	list := strings.Join(topics, " and ")
	switch {
	case p.cfg.Plan.Language() == remedy.SQL:
		return "write " + list + " with the default partitioner of Kafka's Java client, murmur2" + thenReset
	case slices.ContainsFunc(sources, func(n *graph.Node) bool { return n.FeedsTable }):
		list += ", for a table as Stream(topic).Repartition(name).ToTable(name)"
	}
	return "add Repartition directly after the source of " + list + thenReset
}

// sourceSample returns the key sample of a source node.
func (p *keySamples) sourceSample(n *graph.Node) *copartition.Sample {
	s := p.sample(p.cfg.Plan.TopicOf(n))
	if n.Kind == graph.RepartitionSource {
		s.Written = copartition.Of(n.Partitioner)
	}
	return s
}
