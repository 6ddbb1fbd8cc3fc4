package inventory

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/weirstream/weir/internal/data/remedy"
	"github.com/weirstream/weir/internal/data/shape"
)

// certain returns a copy of shapes in which each is known to be exact.
func certain(shapes map[string]shape.Shape) map[string]shape.Shape {
	shapes = maps.Clone(shapes)
	for part, s := range shapes {
		shapes[part] = s.Certain()
	}
	return shapes
}

// compareKeys refuses a key type that encodes the stored keys to other bytes. Records in flight matter too: their key bytes
// chose their partition.
func (c *Change) compareKeys(t, stored Topic) {
	for _, part := range slices.Sorted(maps.Keys(t.KeyShapes)) {
		for _, d := range shape.Compare(stored.KeyShapes[part], t.KeyShapes[part]) {
			if d.Path = shape.Join(part, d.Path); d.Loses() || d.ChangesBytes() && t.Role != DatabaseLog {
				c.refuse("%s: the key type has changed (%v), so stored keys would no longer match"+remedy.List(
					"to keep the state, revert the change or keep the encoded names with struct tags",
					emptyRemedy,
				), c.subject(), d)
			}
		}
	}
}

// compareValues judges the changes of the value types of a topic that holds data.
func (c *comparer) compareValues(change *Change, t, stored Topic) {
	for _, part := range slices.Sorted(maps.Keys(stored.Shapes)) {
		was := stored.Shapes[part]
		is, declared := t.Shapes[part]
		switch _, isVariable := stored.Pieces[part]; {
		case !declared && isVariable && change.Node != nil && change.Node.IsProcessor():
			if c.dropped(change, part) {
				change.note("drops state variable %s", part)
				break
			}
			change.refuse("%s: state variable %s was removed or renamed, so its data would be abandoned"+remedy.List(
				"to keep it, declare it under that name",
				"to give it up, %s",
			), change.subject(), part, dropRemedy(change.Name, part))
		case !declared:
		case was.Encoding != is.Encoding:
			change.refuse("%s: the encoding of %s is now %q but was %q; %s", change.subject(), part, is.Encoding, was.Encoding, migrateRemedy)
		default:
			for _, d := range shape.Compare(was, is) {
				d.Path = shape.Join(part, d.Path)
				// A version of Weir without stamps had to drop fields of Weir's own types, which return with the next upgrade.
				if d.Change != shape.Returned || stored.Stamp != nil {
					c.judgeField(change, d)
				}
			}
		}
	}
}

func (c *comparer) judgeField(change *Change, d shape.Difference) {
	keep := []string{migrateRemedy}
	if change.Role == Repartition {
		keep = append(keep, "stop all instances of the previous version once it has drained the topic")
	}
	switch {
	case d.Change == shape.Added:
		change.note("adds field %s", d.Path)
		change.newFields = append(change.newFields, d.Path)
	case d.Change == shape.Returned && change.Role == Changelog: // other records are not updated, so an old value is still right
		c.refuseReturn(change, d.String(), "give it another encoded name")
	case d.Change == shape.Aliased:
		change.note("renames field %s", d.Path)
	case !d.Loses():
	case d.Change == shape.Retyped && change.Role != DatabaseLog:
		others := append(keep[1:], "to give up the field's values, rename it and declare Topology.Dropped for the old name")
		change.refuse("%s: %v, so stored values would be misread%s", change.subject(), d, remedy.List(keep[0], others...))
	case c.dropped(change, d.Path):
		change.note("drops field %s", d.Path)
	case change.Role == DatabaseLog:
		change.refuse("%s: %v, so unapplied records would be misread; let the previous version write all records to the database "+
			"first, then %s", change.subject(), d, dropRemedy(change.Name, d.Path))
	default:
		others := append(keep, "to give it up, "+dropRemedy(change.Name, d.Path))
		change.refuse("%s: %v, so its stored values would be lost%s", change.subject(), d,
			remedy.List("if it was renamed, keep its encoded name with a struct tag", others...))
	}
}

// noteAdditions adds to Comparison.Added what an entry has beyond the stored one.
func (c *comparer) noteAdditions(name string, t, stored Topic) {
	if name = cmp.Or(t.Store, name); stored.Role == "" || stored.Unused != nil {
		c.Added = append(c.Added, name)
		return
	}
	for _, piece := range slices.Sorted(maps.Keys(t.Pieces)) {
		if was, had := stored.Pieces[piece]; !had || (was.Dropped && !t.Pieces[piece].Dropped) {
			c.Added = append(c.Added, dropEntry(name, piece))
		}
	}
	for _, part := range slices.Sorted(maps.Keys(stored.Shapes)) {
		for _, d := range shape.Compare(stored.Shapes[part].Present(), t.Shapes[part].Present()) {
			if d.Change == shape.Added {
				c.Added = append(c.Added, dropEntry(name, shape.Join(part, d.Path)))
			}
		}
	}
}

// dropped reports whether the topology or the operator has given up a field of a topic, or if field is empty, the topic.
func (c *comparer) dropped(change *Change, field string) bool {
	names := []string{change.Name}
	if change.Node != nil {
		names = append(names, change.Node.Name)
	}
	applied := len(c.AppliedDrops)
	for _, name := range names {
		if entry := dropEntry(name, field); slices.Contains(c.drops, entry) {
			c.AppliedDrops = append(c.AppliedDrops, entry)
		}
	}
	return len(c.AppliedDrops) > applied
}

func dropEntry(name, field string) string { return strings.TrimSuffix(name+":"+field, ":") }

func dropRemedy(name, field string) string {
	call := fmt.Sprintf("%q", name)
	if field != "" {
		call += fmt.Sprintf(", %q", field)
	}
	return fmt.Sprintf("declare top.Dropped(%s) or, to go back to an older binary, set drop-state to %s", call, dropEntry(name, field))
}
