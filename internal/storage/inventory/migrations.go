package inventory

import (
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/weirstream/weir/internal/data/remedy"
	"github.com/weirstream/weir/internal/data/shape"
	"github.com/weirstream/weir/internal/dataflow/graph"
)

// A migration must run once, although its call may stay in the code. The stored shape decides where it can: Build rejects a migration
// whose two types have the same shape, so values that have exactly the old one are not converted yet.
//
// Otherwise the old type may still be able to read the values, because it shares a nested struct with the new type, and that struct
// has gained a field. If the migration only removes fields, the old type can even read its results. Topic.Migrations then tells
// whether it has run, unless the same release changes the old type and with it the ID.

// A fit says how the old type of a migration matches the stored values.
type fit int

const (
	notNeeded fit = iota
	ambiguous     // it can read them, but may already have converted them under another ID
	readable
	exact
)

// pendingMigrations returns the migrations that the stored values still need, at most one for each part.
func (c *Change) pendingMigrations(t, stored Topic) (pending []graph.Migration) {
	if c.Node == nil {
		return nil
	}
	for _, part := range slices.Sorted(maps.Keys(t.Shapes)) {
		var candidates []graph.Migration
		best := ambiguous
		for _, m := range c.Node.Migrations {
			if f := fitOf(m, t, stored); m.Part == part && f > best {
				best, candidates = f, []graph.Migration{m}
			} else if m.Part == part && f == best {
				candidates = append(candidates, m)
			}
		}
		switch {
		case len(candidates) > 1:
			c.refuse("%s: cannot tell whether the stored values need the migration at %s or the one at %s; remove the one that "+
				"does not apply", c.subject(), candidates[0].Where, candidates[1].Where)
		case len(candidates) == 1 && best == ambiguous:
			c.refuse("%s: cannot tell whether the migration at %s has run, because its old type has other fields than the stored values"+
				remedy.List(
					"if it has run, remove the call",
					"otherwise, give the old type exactly the fields of the deployed version, in nested structs too",
				), c.subject(), candidates[0].Where)
		default:
			pending = append(pending, candidates...)
		}
	}
	return pending
}

func fitOf(m graph.Migration, t, stored Topic) fit {
	was, recorded := stored.Shapes[m.Part]
	is := t.Shapes[m.Part]
	switch {
	case recorded && shape.SameRecorded(was, m.From):
		return exact
	case slices.Contains(stored.Migrations, migrationID(m)):
		return notNeeded
	case !recorded && stored.Shapes == nil && stored.mayHaveEncoding(m.Part, m.From.Encoding):
		return readable
	case !recorded || was.Encoding != m.From.Encoding:
		return notNeeded
	case sameFields(was, m.From) && sameFields(was, is) && ranOtherMigration(m.Part, t, stored):
		return ambiguous
	case sameFields(was, m.From):
		return exact
	case sameFields(was, is) || slices.ContainsFunc(shape.Compare(was, m.From), shape.Difference.Loses):
		return notNeeded
	case !ranOtherMigration(m.Part, t, stored):
		return readable
	case lacksRemovedField(was, m.From, is):
		return notNeeded
	}
	return ambiguous
}

// ranOtherMigration reports whether the stored values of a part have passed a migration with an ID that t does not have.
func ranOtherMigration(part string, t, stored Topic) bool {
	return slices.ContainsFunc(stored.Migrations, func(id string) bool {
		return id[:max(strings.LastIndex(id, "."), 0)] == part && !slices.Contains(t.Migrations, id)
	})
}

// lacksRemovedField reports whether the stored values are already without a field that a migration removes.
func lacksRemovedField(stored, from, to shape.Shape) bool {
	removals := shape.Compare(from, to)
	return slices.ContainsFunc(shape.Compare(stored, from), func(d shape.Difference) bool {
		return d.Change == shape.Added &&
			slices.ContainsFunc(removals, func(r shape.Difference) bool { return r.Change == shape.Removed && r.Path == d.Path })
	})
}

// migrationID identifies a migration by what it reads. Go type names and the new type may change while it stays declared.
func migrationID(m graph.Migration) string {
	from, _ := json.Marshal(m.From) // cannot fail: strings and booleans
	return shape.Join(m.Part, fmt.Sprintf("%.8x", sha256.Sum256(from)))
}

// mayHaveEncoding reports whether a part can have the encoding, for an entry that was recorded without shapes.
func (t Topic) mayHaveEncoding(part, encoding string) bool {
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
