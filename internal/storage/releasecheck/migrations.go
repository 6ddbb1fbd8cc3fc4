package releasecheck

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/weirstream/weir/internal/data/remedy"
	"github.com/weirstream/weir/internal/data/shape"
	"github.com/weirstream/weir/internal/dataflow/graph"
	"github.com/weirstream/weir/internal/storage/inventory"
)

// A migration must run once, although its call may stay in the code. The stored shape decides where it can: Build rejects a migration
// whose two types have the same shape, so values that have exactly the old one are not converted yet.
//
// Otherwise the old type may still be able to read the values, because it shares a nested struct with the new type, and that struct
// has gained a field. The fields that the migration removes then tell whether it has run. If it removes none, the release is refused.

// A fit says how the old type of a migration matches the stored values.
type fit int

const (
	notNeeded fit = iota
	ambiguous     // it can read them, but may already have converted them
	readable
	exact
)

// pendingMigrations returns the migrations that the stored values still need, at most one for each part.
func (c *comparer) pendingMigrations(change *Change, t, stored inventory.Topic) (pending []graph.Migration) {
	if change.Node == nil {
		return nil
	}
	for _, part := range slices.Sorted(maps.Keys(t.Shapes)) {
		var candidates []graph.Migration
		best := ambiguous
		for _, m := range change.Node.Migrations {
			if f := fitOf(m, t, stored); m.Part == part && f > best {
				best, candidates = f, []graph.Migration{m}
			} else if m.Part == part && f == best {
				candidates = append(candidates, m)
			}
		}
		switch {
		case len(candidates) > 1:
			change.refuse("%s: cannot tell whether the stored values need the migration at %s or the one at %s",
				change.subject(), candidates[0].Where, candidates[1].Where).Advise(remedy.Otherf("remove the one that does not apply"))
		case len(candidates) == 1 && best == ambiguous:
			change.refuse("%s: cannot tell whether the migration at %s has run, because its old type has other fields than the stored values",
				change.subject(), candidates[0].Where).Advise(
				remedy.Otherf("if it has run, remove the call"),
				remedy.Otherf("otherwise, give the old type exactly the fields of the deployed version, in nested structs too"))
		case len(candidates) == 1 && change.Role == inventory.Changelog && readsDropped(candidates[0].From, stored.Shapes[part]):
			c.refuseReturn(change, "the old type of the migration at "+candidates[0].Where+" has a field that was dropped",
				remedy.Otherf("remove it from that type"))
		default:
			pending = append(pending, candidates...)
		}
	}
	return pending
}

func fitOf(m graph.Migration, t, stored inventory.Topic) fit {
	all, recorded := stored.Shapes[m.Part]
	was, is := all.Present(), t.Shapes[m.Part]
	switch {
	case recorded && shape.SameRecorded(was, m.From):
		return exact
	case !recorded && stored.Shapes == nil && mayHaveEncoding(stored, m.Part, m.From.Encoding):
		return readable
	case !recorded || was.Encoding != m.From.Encoding || shape.SameRecorded(was, is):
		return notNeeded
	case sameFields(was, m.From) && sameFields(was, is):
		return ambiguous
	case sameFields(was, m.From):
		return exact
	case sameFields(was, is) || !canRead(m.From, was) || lacksRemovedField(was, m.From, is):
		return notNeeded
	case !canRead(is, was):
		return readable
	}
	return ambiguous
}

func canRead(reader, stored shape.Shape) bool {
	return reader.Encoding == stored.Encoding && !slices.ContainsFunc(shape.Compare(stored, reader), shape.Difference.Loses)
}

// lacksRemovedField reports whether the stored values are already without a field that a migration removes.
func lacksRemovedField(stored, from, to shape.Shape) bool {
	removals := shape.Compare(from, to)
	return slices.ContainsFunc(shape.Compare(stored, from), func(d shape.Difference) bool {
		return d.Change == shape.Added &&
			slices.ContainsFunc(removals, func(r shape.Difference) bool { return r.Change == shape.Removed && r.Path == d.Path })
	})
}

// mayHaveEncoding reports whether a part can have the encoding, for an entry whose shapes are unknown.
func mayHaveEncoding(t inventory.Topic, part, encoding string) bool {
	if p, ok := t.Pieces[part]; ok {
		return strings.Contains(p.Encoding, encoding)
	}
	return strings.Contains(t.Value, encoding) || part == "" && strings.Contains(fmt.Sprint(t.Pieces), encoding)
}

func sameFields(a, b shape.Shape) bool {
	return a.Encoding == b.Encoding && !slices.ContainsFunc(shape.Compare(a, b), func(d shape.Difference) bool {
		return d.Change != shape.Reordered && d.Change != shape.Omitted
	})
}
