package operator

import (
	"errors"
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/internal/data/eventtime"
	"github.com/weirstream/weir/internal/data/remedy"
	"github.com/weirstream/weir/internal/dataflow/flow"
)

var (
	errCorruptPartial = errors.New("the header of the partial aggregate is corrupt; only this application may write to the topic")
	errUnknownPartial = errors.New("the record is a partial aggregate for a store that this version lacks, or defines differently" +
		remedy.List(
			`start the version that wrote it, and run "streamrun deploy", which drains the topic`,
			"if the store was removed, declare it with Topology.Dropped",
		))
)

// WithPartials lets the source of a repartition topic read partial aggregates. rawKeys is RepartitionSource.Raw. processor is the store
// that receives them as the source's values, if there is one.
func WithPartials(source flow.Source, node int32, p *flow.Policy, rawKeys bool, processor *flow.PartialTarget) flow.Source {
	return &partialSource{Source: source, node: node, policy: p, rawKeys: rawKeys, processor: processor}
}

type partialSource struct {
	flow.Source
	node      int32
	policy    *flow.Policy
	rawKeys   bool
	processor *flow.PartialTarget
}

// Read implements flow.Source. A partial aggregate that cannot be read stops the task under every policy, unless it was redriven, or its
// key is at fault: then each of its records would have failed too.
func (s *partialSource) Read(c *flow.Context, rec *kgo.Record) (int64, bool) {
	if !flow.IsPartial(rec.Headers) {
		return s.Source.Read(c, rec)
	}
	begin(c, rec, rec.Timestamp.UnixMilli())
	ms, forwarded, err := s.readPartial(c, rec)
	if c.Env.Partials.Records = 0; err != nil {
		c.Reject(unreadablePartialPolicy(c), s.node, flow.Undecodable, err, 1)
	}
	return ms, forwarded
}

// unreadablePartialPolicy returns a redriven partial aggregate to its dead-letter topic. It may have been edited, and a release cannot
// drain it beforehand.
func unreadablePartialPolicy(c *flow.Context) *flow.Policy {
	if route := c.Route(); route != nil && route.ReturnTo != "" {
		return &flow.Policy{Action: flow.DeadLetter, Topic: route.ReturnTo}
	}
	return stopPolicy
}

func (s *partialSource) readPartial(c *flow.Context, rec *kgo.Record) (ms int64, forwarded bool, err error) {
	stamp, header, ok := flow.ParsePartial(rec.Headers)
	ms, carried, err := eventtime.ParseCarried(header, c.Time)
	if !ok || err != nil || c.NullKey || c.Deleted {
		return 0, false, errCorruptPartial
	}
	partials := &c.Env.Partials
	switch merger, found := partials.Mergers[stamp.PartialID]; {
	case found:
		partials.Node, partials.Records = merger.Node, stamp.Records
		if c.Time, c.Carried, c.Headers = ms, carried, c.Headers[1:]; s.rawKeys {
			c.RawKey = rec.Key
		}
		keyErr, err := merger.Merge(c, rec.Key, rec.Value)
		if keyErr != nil {
			partials.Node = s.node
			reject(c, s.node, s.policy, "key", rec, keyErr)
			return 0, false, nil
		}
		if err != nil {
			return 0, false, fmt.Errorf("cannot decode a partial aggregate of %s: %w; deploy a version whose serde decodes it",
				c.Env.Names[merger.Node], err)
		}
		return ms, true, nil
	case s.processor != nil && s.processor.ID == stamp.PartialID:
		partials.Node, partials.Records = int32(s.processor.Node), stamp.Records
		stamped := rec.Headers[0] // a retry must find it again
		rec.Headers[0] = kgo.RecordHeader{Key: flow.CarriedHeader, Value: header}
		ms, forwarded = s.Source.Read(c, rec)
		rec.Headers[0] = stamped
		return ms, forwarded, nil
	case slices.ContainsFunc(partials.Dropped, stamp.IsFor):
		return ms, true, nil
	}
	return 0, false, errUnknownPartial
}

// acceptPartials lets an aggregation merge partial aggregates. Each takes the path of a record through push, with another add function.
func (b *base[K, V, A]) acceptPartials[_ onDemand](t *flow.Env, push flow.Push[K, V]) {
	if b.Fold.Combine == nil {
		return
	}
	var (
		encoded []byte
		decoded A
		isUsed  bool
	)
	merge := func(a A, _ V, _ int64, existed bool) A {
		if isUsed { // by another window or attempt, which may have changed it
			var err error
			if decoded, err = b.Value.Decode(encoded); err != nil {
				panic(err)
			}
		}
		if isUsed = true; !existed {
			return decoded
		}
		return b.Fold.Combine(a, decoded)
	}
	t.Partials.Mergers[b.PartialID] = flow.PartialMerger{Node: b.Spec.Node, Merge: func(c *flow.Context, key, value []byte) (_, err error) {
		var k K
		if b.Changes != nil || c.RawKey == nil {
			if k, err = b.Key.Decode(key); err != nil {
				return err, nil
			}
		}
		if decoded, err = b.Value.Decode(value); err != nil {
			return nil, err
		}
		add, late := b.Fold.Add, b.Late
		b.Fold.Add, b.Late, encoded, isUsed = merge, nil, value, false
		push(c, k, *new(V))
		b.Fold.Add, b.Late, encoded = add, late, nil
		b.guard.Reset() // it could not replay this call
		return nil, nil
	}}
}
