package cdc

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/jackc/pgx/v5"

	"github.com/weirstream/weir/internal/data/remedy"
)

// Columns are excluded by name, and usually because they are confidential, so no migration may publish one. The rule is that an entry of
// Options.ExcludeColumns holds on to each column that it has ever matched, and to that column in all partitions and children. The position
// identifies them by OID and attnum, which survive renames and DETACH PARTITION, whether or not the table is being captured.
// The log has no attnums, so markLogged cannot tell a renamed and dropped column from a later one with its name and index.

// exclusion is an excluded column of one table.
type exclusion struct {
	Entry   string   `json:"e"`
	Number  int      `json:"n"`
	Names   []string `json:"a"`           // the latest ones that inspections have seen
	Dropped lsn      `json:"d,omitempty"` // the log has the column only before this
}

// exclusionsQuery returns the columns that the entries $1 name, those that the entries $3 have matched before in the tables $4 with the
// attnums $5, and their descendants. $2 has the possible column names of $1.
const exclusionsQuery = `
WITH RECURSIVE matched(entry, relid, name) AS (
	SELECT entry, attrelid, attname FROM pg_attribute JOIN pg_class c ON c.oid = attrelid JOIN pg_namespace n ON n.oid = relnamespace
		JOIN unnest($1::text[]) entry ON entry = concat_ws('.', nspname, relname, attname)
		WHERE attname = ANY ($2::text[]::name[]) AND attnum > 0 AND relkind IN ('r', 'p')
	UNION SELECT entry, attrelid, attname FROM unnest($3::text[], $4::oid[], $5::int[]) known(entry, relid, number)
		JOIN pg_attribute ON attrelid = relid AND attnum = number AND NOT attisdropped
	UNION SELECT entry, inhrelid, name FROM matched JOIN pg_inherits ON inhparent = relid)
SELECT entry, relid, attnum, name::text FROM matched JOIN pg_attribute ON attrelid = relid AND attname = name ORDER BY 2, 3, 1`

// maxExclusionNames is the number of names that an exclusion keeps.
const maxExclusionNames = 8

// readExclusions updates the position's exclusions, and marks the columns of p. It must run after p was read.
func (f *tablesFeed) readExclusions(ctx context.Context, p *publication) error {
	found, err := f.queryExclusions(ctx)
	if err != nil {
		return fmt.Errorf("find the excluded columns: %w", err)
	}
	for oid, known := range f.pos.Excluded {
		for _, old := range known {
			exists := false
			for i, e := range found[oid] {
				if e.Number == old.Number && e.Dropped == 0 {
					names := slices.DeleteFunc(slices.Clone(old.Names), func(name string) bool { return slices.Contains(e.Names, name) })
					names = append(names, e.Names...)
					found[oid][i].Names, exists = names[max(0, len(names)-maxExclusionNames):], true
				}
			}
			if old.Dropped == 0 {
				old.Dropped = p.readAt + 1
			}
			if !exists && slices.Contains(f.options.ExcludeColumns, old.Entry) && f.pos.retained() < old.Dropped {
				found[oid] = append(found[oid], old)
			}
		}
	}
	f.pos.Excluded = found
	for i, t := range p.tables {
		if isStale := func(c column) bool { return c.excluded != f.isExcluded(t.OID, c.Number) }; slices.ContainsFunc(t.Columns, isStale) {
			t = new(*t) // a copy may be reading the old one
			t.Columns = slices.Clone(t.Columns)
			for n, c := range t.Columns {
				t.Columns[n].excluded = f.isExcluded(t.OID, c.Number)
			}
			p.tables[i], p.byOID[t.OID] = t, t
			f.discardFormat(t.OID)
		}
	}
	return f.checkEntries(p)
}

func (f *tablesFeed) queryExclusions(ctx context.Context) (map[uint32][]exclusion, error) {
	found := map[uint32][]exclusion{}
	if len(f.options.ExcludeColumns) == 0 {
		return found, nil
	}
	var entries []string
	var tables []uint32
	var numbers []int
	for oid, known := range f.pos.Excluded {
		for _, e := range known {
			if slices.Contains(f.options.ExcludeColumns, e.Entry) {
				entries, tables, numbers = append(entries, e.Entry), append(tables, oid), append(numbers, e.Number)
			}
		}
	}
	var e exclusion
	var oid uint32
	var name string
	rows, _ := f.conn.Query(ctx, exclusionsQuery, f.options.ExcludeColumns, f.listedNames(), entries, tables, numbers)
	_, err := pgx.ForEachRow(rows, []any{&e.Entry, &oid, &e.Number, &name}, func() error {
		e.Names = []string{name}
		found[oid] = append(found[oid], e)
		return nil
	})
	return found, err
}

// listedNames returns the column names that the entries can have. Each part of an entry can itself contain dots.
func (f *tablesFeed) listedNames() (names []string) {
	for _, entry := range f.options.ExcludeColumns {
		for parts, i := strings.Split(entry, "."), 2; i < len(parts); i++ {
			names = append(names, strings.Join(parts[i:], "."))
		}
	}
	slices.Sort(names)
	return slices.Compact(names)
}

func (f *tablesFeed) isExcluded(oid uint32, number int) bool {
	return slices.ContainsFunc(f.pos.Excluded[oid], func(e exclusion) bool { return e.Number == number })
}

// needs reports whether the table's records include a column.
func (t *table) needs(c column) bool {
	return !c.excluded || slices.Contains(t.key.numbers(), c.Number)
}

// checkEntries reports the entries that match no published column. After the first start it only warns, because the column may have
// been dropped.
func (f *tablesFeed) checkEntries(p *publication) error {
	matched := map[string]bool{}
	for oid, known := range f.pos.Excluded {
		for _, e := range known {
			if t := p.byOID[oid]; t != nil && slices.ContainsFunc(t.Columns, func(c column) bool { return c.Number == e.Number }) {
				matched[e.Entry] = true
			}
		}
	}
	unmatched := slices.DeleteFunc(slices.Clone(f.options.ExcludeColumns), func(entry string) bool { return matched[entry] })
	switch list := strings.Join(unmatched, ", "); {
	case len(unmatched) == 0:
	case f.committed == 0:
		return stop("the publication does not include the excluded column %s"+remedy.List("correct the entry", "remove it"), list)
	default:
		f.warnOnce(list, "the publication does not include some excluded columns", "columns", list)
	}
	return nil
}

// markLogged sets column.excluded in a definition from the log. current is nil if the table has left its topic.
func (f *tablesFeed) markLogged(v *version, current *table) error {
	var now []column
	if current != nil {
		now = current.Columns
	}
	if sameColumns(v.columns, now) {
		for i, c := range now {
			v.columns[i].excluded = c.excluded
		}
		return nil
	}
	listed := f.listedNames()
	for i, c := range v.columns { // no inspection may have seen a column that has gone since
		v.columns[i].excluded = slices.Contains(listed, c.Name) && findColumns(now, []string{c.Name}) == nil
	}
	for _, e := range f.pos.Excluded[v.oid] {
		indexes, isCertain := e.locate(v.columns, now)
		if !isCertain && current == nil {
			return stop("the log lacks the excluded column %s, which may have had another name", e.Entry)
		}
		for _, i := range indexes {
			if v.columns[i].excluded = true; !isCertain {
				f.warnOnce(current.SQLName+v.columns[i].Name, "earlier changes omit a column, because it may be an excluded one under another "+
					"name", "table", current.SQLName, "column", v.columns[i].Name, "topic", current.topic)
			}
		}
	}
	return nil
}

// locate returns the indexes of the columns in the log that can be e. now has the table's current columns.
//
// As in relation.locate, a column's index is between its current one and attnum - 1. If that leaves several, a known name decides.
// Otherwise all of them count that do not have the name and a possible index of another current column.
func (e exclusion) locate(logged, now []column) (indexes []int, isCertain bool) {
	logged = logged[:min(e.Number, len(logged))]
	first := len(slices.DeleteFunc(slices.Clone(now), func(c column) bool { return c.Number >= e.Number }))
	var named []int
	for i, c := range logged {
		if slices.Contains(e.Names, c.Name) {
			named = append(named, i)
		}
		other := slices.IndexFunc(now, func(o column) bool { return o.Name == c.Name && !o.excluded })
		if i >= first && (other < 0 || i < other || i >= now[other].Number) {
			indexes = append(indexes, i)
		}
	}
	if first == e.Number-1 && e.Dropped == 0 { // it has had only one index
		return append(named, indexes...), true
	}
	if len(named) > 0 {
		return named, true
	}
	return indexes, len(indexes) == 0
}
