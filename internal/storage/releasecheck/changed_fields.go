package releasecheck

import (
	"cmp"
	"maps"
	"slices"
	"strings"

	"github.com/weirstream/weir/internal/data/remedy"
	"github.com/weirstream/weir/internal/data/shape"
	"github.com/weirstream/weir/internal/storage/inventory"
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
func (c *Change) compareKeys(t, stored inventory.Topic) {
	for _, part := range slices.Sorted(maps.Keys(t.KeyShapes)) {
		for _, d := range shape.Compare(stored.KeyShapes[part], t.KeyShapes[part]) {
			if d.Path = shape.Join(part, d.Path); d.Loses() || d.ChangesBytes() && t.Role != inventory.DatabaseLog {
				c.refuse("%s: the key type has changed (%v), so stored keys would no longer match", c.subject(), d).Advise(
					remedy.Otherf("to keep the state, revert the change or keep the encoded names with struct tags, as in `%s:\"OldName\"`",
						tagOf(t.KeyShapes[part])),
					emptyRemedy)
			}
		}
	}
}

// compareValues judges the changes of the value types of a topic that holds data.
func (c *comparer) compareValues(change *Change, t, stored inventory.Topic) {
	for _, part := range slices.Sorted(maps.Keys(stored.Shapes)) {
		was := stored.Shapes[part]
		is, declared := t.Shapes[part]
		switch _, isVariable := stored.Pieces[part]; {
		case !declared && isVariable && change.Node != nil && change.Node.IsProcessor():
			if c.dropped(change, part) {
				change.note("drops state variable %s", part)
				break
			}
			change.refuse("%s: state variable %s was removed or renamed, so its data would be abandoned", change.subject(), part).
				Advise(remedy.Otherf("to keep it, declare it under that name"), dropRemedy(change.Name, part).For("to give it up"))
		case !declared:
		case was.Encoding != is.Encoding:
			change.refuse("%s: the encoding of %s is now %q but was %q", change.subject(), part, is.Encoding, was.Encoding).Advise(migrateRemedy)
		default:
			for _, d := range shape.Compare(was, is) {
				d.Path = shape.Join(part, d.Path)
				if d.Change != shape.Returned || !stored.Unknown.DroppedFields { // a job cannot avoid the fields of Weir's own types
					c.judgeField(change, d, tagOf(is))
				}
			}
		}
	}
}

// tagOf returns the key of the struct tags that name the fields of a stored type.
func tagOf(s shape.Shape) string {
	if strings.HasPrefix(s.Encoding, "json") {
		return "json"
	}
	return "msgpack"
}

func (c *comparer) judgeField(change *Change, d shape.Difference, tag string) {
	keep := []remedy.Remedy{migrateRemedy}
	if change.Role == inventory.Repartition {
		keep = append(keep, stopDrainedRemedy)
	}
	switch {
	case d.Change == shape.Added:
		change.note("adds field %s", d.Path)
		change.newFields = append(change.newFields, d.Path)
	case d.Change == shape.Returned && change.Role == inventory.Changelog: // other records are not updated, so an old value is still right
		c.refuseReturn(change, d.String(), remedy.NewEncodedName.With())
	case d.Change == shape.Aliased:
		change.note("renames field %s", d.Path)
	case !d.Loses():
	case d.Change == shape.Retyped && change.Role != inventory.DatabaseLog:
		change.refuse("%s: %v, so stored values would be misread", change.subject(), d).
			Advise(append(keep, remedy.ReplaceField.With().For("to give up the field's values"))...)
	case c.dropped(change, d.Path):
		change.note("drops field %s", d.Path)
	case change.Role == inventory.DatabaseLog:
		change.refuse("%s: %v, so unapplied records would be misread", change.subject(), d).
			Advise(dropRemedy(change.Name, d.Path).For("once the previous version has written all records to the database"))
	default:
		p := change.refuse("%s: %v, so its stored values would be lost", change.subject(), d)
		p.Advise(remedy.KeepEncodedName.With(tag, d.Path[strings.LastIndex(d.Path, ".")+1:]).For("if it was renamed"))
		p.Advise(append(keep, dropRemedy(change.Name, d.Path).For("to give it up"))...)
	}
}

// noteAdditions adds to Comparison.Added what an entry has beyond the stored one.
func (c *comparer) noteAdditions(name string, t, stored inventory.Topic) {
	if name = cmp.Or(t.Store, name); stored.Role == "" || stored.Unused != nil {
		c.Added = append(c.Added, name)
		return
	}
	for _, piece := range slices.Sorted(maps.Keys(t.Pieces)) {
		if was, had := stored.Pieces[piece]; !had || (was.Dropped && !t.Pieces[piece].Dropped) {
			c.Added = append(c.Added, inventory.DropEntry(name, piece))
		}
	}
	for _, part := range slices.Sorted(maps.Keys(stored.Shapes)) {
		for _, d := range shape.Compare(stored.Shapes[part].Present(), t.Shapes[part].Present()) {
			if d.Change == shape.Added {
				c.Added = append(c.Added, inventory.DropEntry(name, shape.Join(part, d.Path)))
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
		if entry := inventory.DropEntry(name, field); slices.Contains(c.drops, entry) {
			c.AppliedDrops = append(c.AppliedDrops, entry)
		}
	}
	return len(c.AppliedDrops) > applied
}

func dropRemedy(name, field string) remedy.Remedy {
	call := remedy.DroppedCall.With(name)
	if field != "" {
		call = remedy.DroppedFieldCall.With(name, field)
	}
	return remedy.Drop.With(call, inventory.DropEntry(name, field))
}

func renameRemedy(from, to string) remedy.Remedy {
	return remedy.Declare.With(remedy.RenamedCall.With(from, to)).For("if it was renamed")
}

func fromNowRemedy(store *Change, field string) remedy.Remedy {
	return remedy.Declare.With(remedy.FromNowCall.With(store.Name, field)).For("to accept that")
}
