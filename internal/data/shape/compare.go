package shape

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
)

// A Change says how a field differs between stored data and the current type.
type Change int

// The changes of a field.
const (
	Added     Change = iota
	Removed          // the stored values are skipped, and deleted when the row is rewritten
	Retyped          // the stored values cannot be decoded, or are misread
	Aliased          // the field is written under a new name, and still read under the stored one
	Reordered        // the fields of an object are written in another order
	Omitted          // the zero value used to be omitted and is now written, or the reverse
	Uncertain        // a name conflict affects the field, and the stored shape does not show whether it did before
	Returned         // the field was dropped, so only the rows that have not been written since have a value
)

// A Difference is one change of one field.
type Difference struct {
	Path    string // such as Lines[].Price; empty for the whole value
	Change  Change
	Was, Is string // kinds

	omitEmpty bool
}

func (d Difference) String() string {
	what := "field " + d.Path
	if d.Path == "" {
		what = "the type"
	}
	switch d.Change {
	case Added:
		return what + " is new"
	case Removed:
		return what + " was removed or renamed"
	case Retyped:
		return fmt.Sprintf("%s is now %s but was %s", what, d.Is, d.Was)
	case Aliased:
		return what + " is read through an alias and written under another name"
	case Omitted:
		return what + " differs in whether its zero value is omitted"
	case Returned:
		return what + " was dropped and is back"
	case Uncertain:
		return what + " is affected by a name conflict, which may be new"
	}
	return what + " has its fields in another order"
}

// Loses reports whether stored values would be lost or misread.
func (d Difference) Loses() bool { return d.Change == Removed || d.Change == Retyped }

// ChangesBytes reports whether a stored value would be encoded differently. For a key, its row would no longer be found.
func (d Difference) ChangesBytes() bool {
	return d.Change != Uncertain && (d.Change != Added || !d.omitEmpty)
}

// Compare lists the differences between stored data and the current type. Parts of unknown kind are assumed to match.
//
// A stored shape without Exact describes either a type without conflicts, or any type as recorded by a release that does not
// know Exact. If such a release would have recorded just that for the current type, the type may be unchanged, and its job must
// start. The differences are then Uncertain.
func Compare(stored, current Shape) []Difference {
	list := compare("", stored.exact(), current.exact())
	if !mayBeUnchanged(stored, current) {
		return list
	}
	if current.unrecorded != nil { // a migration declares that the stored values have this type
		return nil
	}
	for i, d := range list {
		list[i] = Difference{Path: d.Path, Change: Uncertain}
	}
	return list
}

// mayBeUnchanged reports whether current has conflicts, and a release that does not know Exact could have left stored for it.
func mayBeUnchanged(stored, current Shape) bool {
	return stored.Exact == nil && (current.Exact != nil || current.unrecorded != nil) &&
		merge(stored.root(), current.root()).equal(stored.root())
}

func (s Shape) root() Field { return Field{Kind: s.Kind, Fields: s.Fields} }

func (s Shape) exact() Field { return *cmp.Or(s.Exact, s.unrecorded, new(s.root())) }

func (f Field) equal(o Field) bool {
	return f.Name == o.Name && f.Kind == o.Kind && f.Alias == o.Alias && f.OmitEmpty == o.OmitEmpty && f.Dropped == o.Dropped &&
		slices.EqualFunc(f.Fields, o.Fields, Field.equal)
}

func compare(path string, stored, current Field) (list []Difference) {
	switch {
	case stored.Kind == "" || current.Kind == "":
		return nil
	case stored.Kind != current.Kind:
		return []Difference{{Path: path, Change: Retyped, Was: stored.Kind, Is: current.Kind}}
	}
	var order []int // positions in current of the stored fields
	for _, was := range stored.Fields {
		at := Join(path, was.Name)
		i := readerOf(current.Fields, was.Name)
		switch {
		case i < 0 && !was.Dropped:
			list = append(list, Difference{Path: at, Change: Removed})
		case i >= 0 && was.Dropped && was.Kind == current.Fields[i].Kind:
			list, order = append(list, Difference{Path: at, Change: Returned}), append(order, i)
		case i >= 0 && current.Fields[i].Name != was.Name && indexOf(stored.Fields, current.Fields[i].Name) < 0:
			list = append(list, Difference{Path: at, Change: Aliased})
			fallthrough
		case i >= 0:
			order = append(order, i)
			if was.OmitEmpty != current.Fields[i].OmitEmpty {
				list = append(list, Difference{Path: at, Change: Omitted})
			}
			list = append(list, compare(at, was, current.Fields[i])...)
		}
	}
	if !slices.IsSorted(order) {
		list = append(list, Difference{Path: path, Change: Reordered})
	}
	for i, f := range current.Fields {
		if !slices.Contains(order, i) {
			list = append(list, Difference{Path: Join(path, f.Name), Change: Added, omitEmpty: f.OmitEmpty})
		}
	}
	return list
}

// Aliases lists the fields that are also read under another name, as in "Lines[].Total=Cents".
func (s Shape) Aliases() []string { return aliases("", s.Fields) }

func aliases(path string, fields []Field) (list []string) {
	for _, f := range fields {
		at := Join(path, f.Name)
		if f.Alias != "" {
			list = append(list, at+"="+f.Alias)
		}
		list = append(list, aliases(at, f.Fields)...)
	}
	return list
}

// Join appends a field name or a path to a path.
func Join(path, name string) string {
	if path == "" || name == "" || strings.HasPrefix(name, "[") {
		return path + name
	}
	return path + "." + name
}

func indexOf(fields []Field, name string) int {
	return slices.IndexFunc(fields, func(f Field) bool { return f.Name == name })
}

// readerOf returns the index of the field into which a stored field is decoded, or -1. A name takes precedence over an alias, or a
// type in which they conflict would differ from itself.
func readerOf(fields []Field, name string) int {
	if i := indexOf(fields, name); i >= 0 {
		return i
	}
	return slices.IndexFunc(fields, func(f Field) bool { return f.Alias == name })
}

// Merge returns the shape of a store that holds rows of both shapes: current, and the fields that only stored rows have.
func Merge(stored, current Shape) Shape {
	rows := stored.exact()
	if mayBeUnchanged(stored, current) {
		rows = without(rows, current.root()) // it lists fields that were never written
	}
	exact := merge(rows, current.exact())
	current.Fields = merge(stored.root(), current.root()).Fields
	if current.Exact != nil || !exact.equal(current.root()) {
		current.Exact = &exact
	}
	return current
}

// without returns the fields that only stored has, with the fields that enclose them.
func without(stored, current Field) Field {
	var rest []Field
	for _, was := range stored.Fields {
		if i := indexOf(current.Fields, was.Name); i >= 0 {
			if was = without(was, current.Fields[i]); len(was.Fields) == 0 {
				continue
			}
		}
		rest = append(rest, was)
	}
	stored.Fields = rest
	return stored
}

func merge(stored, current Field) Field {
	if stored.Kind != current.Kind {
		return current
	}
	fields := slices.Clone(current.Fields)
	for _, was := range stored.Fields {
		i := readerOf(current.Fields, was.Name)
		if i >= 0 && fields[i].Name == was.Name {
			fields[i] = merge(was, fields[i])
			continue
		}
		was.Dropped = i < 0
		fields = append(fields, was)
	}
	current.Fields = fields
	return current
}
