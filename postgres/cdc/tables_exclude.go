package cdc

import (
	"maps"
	"slices"
	"strings"

	"github.com/weirstream/weir/internal/data/remedy"
)

// Columns are excluded by name, and usually because they are confidential. A mistyped entry or a rename must therefore not publish one.

// entry returns the name by which Options.ExcludeColumns lists a column of the table.
func (t *table) entry(column string) string { return t.Name + "." + column }

// markExcluded sets column.excluded in a table that no other goroutine has yet.
func (f *tablesFeed) markExcluded(t *table) {
	for i := 0; i < len(t.Columns) && len(f.options.ExcludeColumns) > 0; i++ {
		t.Columns[i].excluded = slices.Contains(f.options.ExcludeColumns, t.entry(t.Columns[i].Name))
	}
}

// needs reports whether the table's records include a column.
func (t *table) needs(c column) bool {
	return !c.excluded || slices.Contains(t.key.numbers(), c.Number)
}

// exclusions returns the value of tableState.Excluded.
func (t *table) exclusions() (numbers map[string]int) {
	for _, c := range t.Columns {
		if c.excluded {
			if numbers == nil {
				numbers = map[string]int{}
			}
			numbers[t.entry(c.Name)] = c.Number
		}
	}
	return numbers
}

// checkRenames returns an error if a column is no longer excluded although its entry is still listed.
func (f *tablesFeed) checkRenames(t *table) error {
	state := f.pos.Tables[t.OID]
	if state == nil || len(state.Excluded) == 0 {
		return nil
	}
	for _, entry := range slices.Sorted(maps.Keys(state.Excluded)) {
		i := slices.IndexFunc(t.Columns, func(c column) bool { return c.Number == state.Excluded[entry] })
		if i >= 0 && !t.Columns[i].excluded && slices.Contains(f.options.ExcludeColumns, entry) {
			return stop("the excluded column %s is now %s"+remedy.List(
				"add the new name to the excluded columns",
				"remove the old name from them, which publishes the column",
			), entry, t.entry(t.Columns[i].Name))
		}
	}
	return nil
}

// checkEntries reports the entries that match no column. After the first start it only warns, because the column may have been dropped.
func (f *tablesFeed) checkEntries() error {
	unmatched := slices.Clone(f.options.ExcludeColumns)
	for i := 0; i < len(f.published.tables) && len(unmatched) > 0; i++ {
		found := f.published.tables[i].exclusions()
		unmatched = slices.DeleteFunc(unmatched, func(entry string) bool { return found[entry] != 0 })
	}
	switch list := strings.Join(unmatched, ", "); {
	case len(unmatched) == 0:
	case f.committed == 0:
		return stop("the publication does not include the excluded column %s"+remedy.List("correct the entry", "remove it"), list)
	default:
		f.warnOnce(list, "the publication does not include some excluded columns", "columns", list)
	}
	return nil
}

// markLogged sets column.excluded in an earlier definition of a table. current is nil if the table has left its topic.
//
// The log has no attnums. If it lacks a column that is excluded now, any column that has since disappeared may be that one under
// another name, and is excluded too.
func (f *tablesFeed) markLogged(v *version, state *tableState, current *table) error {
	entries := slices.Collect(maps.Keys(state.Excluded))
	named := func(c column) func(string) bool {
		return func(entry string) bool { return strings.HasSuffix(entry, "."+c.Name) }
	}
	missing := slices.Clone(entries)
	for _, c := range v.columns {
		missing = slices.DeleteFunc(missing, named(c))
	}
	if len(missing) > 0 && current == nil {
		return stop("the log lacks the excluded column %s, which may have had another name", missing[0])
	}
	for i, c := range v.columns {
		v.columns[i].excluded = slices.ContainsFunc(entries, named(c)) || slices.Contains(f.options.ExcludeColumns, v.name.String()+"."+c.Name) ||
			len(missing) > 0 && findColumns(current.Columns, []string{c.Name}) == nil
	}
	return nil
}
