package flow

import (
	"math"
	"slices"

	"github.com/twmb/franz-go/pkg/kgo"
)

// isOwn reports whether a failure is one of this application, or of the one that it was forked from. The history then tells whether the
// fork has read the original itself.
func (t *Env) isOwn(f Failure) bool {
	later, _ := t.History.after(f.Epoch)
	sharesEpoch := f.Epoch != "" && len(later) > 0
	return f.App == t.owner() || sharesEpoch || slices.ContainsFunc(later, func(e Epoch) bool { return e.ForkOf != "" && e.ForkOf == f.App })
}

// readForeign handles a record that IsRedriven, but not for this application, which has had the original. The exception is a row:
// compaction replaces the original with its copy, and a table can take the latest row of a key twice.
func (c *Context) readForeign(source Source, node int32) (ms int64, accepted bool) {
	rec := c.Source
	if isCarrier(rec) {
		c.Drop(node, Duplicate)
		return math.MinInt64, false
	}
	f, ok := c.redrivenFailure()
	if !ok || c.Env.Router == nil {
		return source.Read(c, rec)
	}
	t, err := c.Env.Out.Topic(rec.Topic)
	switch {
	case err != nil:
		c.Fail(err)
	case t.Keyed, f.Row == LatestRow && c.routeTo(Failure{}, nil).Overwrites:
		return source.Read(c, rec)
	default:
		c.Drop(node, Duplicate)
	}
	return math.MinInt64, false
}

// IsCopyForStreams reports whether a record was redriven regardless of the later ones of its key, so that a global table must skip it.
func IsCopyForStreams(rec *kgo.Record) bool {
	if !IsRedriven(rec) {
		return false
	}
	f, err := ParseFailure(lastValue(rec, HeaderRoute))
	return err == nil && (f.Row == SupersededRow || f.Row == UncheckedRow)
}

// isCarrier recognizes the record of Failure.Carrier, also in a topic to which a bridge has copied it.
func isCarrier(rec *kgo.Record) bool {
	if rec.Key != nil || rec.Value != nil {
		return false
	}
	f, err := ParseFailure(lastValue(rec, HeaderRoute))
	return err == nil && f.Result != nil
}
