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
// The log has no attnums; see column_layout.go.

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
			t := p.byOID[oid]
			isCurrent := t != nil && t.hasColumn(old.Number) // it can have been dropped after p was read
			if old.Dropped == 0 && !isCurrent {
				old.Dropped = p.readAt + 1
			}
			isInLog := isCurrent || f.pos.retained() < old.Dropped
			if !exists && slices.Contains(f.options.ExcludeColumns, old.Entry) && isInLog {
				found[oid] = append(found[oid], old)
			}
		}
	}
	f.pos.Excluded = found
	f.updateLayouts(p)
	for i, t := range p.tables {
		isOmitted := func(c column) bool {
			return f.isExcluded(t.OID, c.Number) || len(f.pos.Columns) > 0 && f.isUnlisted(f.options.topic(t.Name), c.Name)
		}
		if slices.ContainsFunc(t.Columns, func(c column) bool { return c.excluded != isOmitted(c) }) {
			t = new(*t) // a copy may be reading the old one
			t.Columns = slices.Clone(t.Columns)
			for n, c := range t.Columns {
				t.Columns[n].excluded = isOmitted(c)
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

// renamedQuery returns the columns with the names $3 of those tables $2 for which the entries $1 list the column name $4.
const renamedQuery = `
SELECT entry, attrelid, attnum FROM pg_attribute JOIN pg_class c ON c.oid = attrelid JOIN pg_namespace n ON n.oid = relnamespace
JOIN unnest($1::text[]) entry ON entry = concat_ws('.', nspname, relname, $4::text)
WHERE attrelid = ANY ($2::oid[]) AND attname = ANY ($3::text[]::name[])`

// matchLoggedNames excludes the columns that had a listed name in the log, but lost it before any inspection.
func (f *tablesFeed) matchLoggedNames(ctx context.Context, txn *transaction, v *version, t *table) error {
	ctx, cancel := context.WithTimeout(ctx, queryTimeout)
	defer cancel()
	listed, matched := f.listedNames(), false
	r := f.pos.Layouts[t.OID].at(txn.commit)
	for i, c := range v.columns {
		isKnown := slices.ContainsFunc(f.pos.Excluded[t.OID], func(e exclusion) bool {
			// A column that was excluded after this change may have taken the name from the logged one.
			fits := r.Old.has(e.Number) || slices.Contains(r.indexes(e.Number, len(v.columns)), i)
			return fits && slices.Contains(e.Names, c.Name)
		})
		if isKnown || !slices.Contains(listed, c.Name) {
			continue
		}
		names := t.possibleRenames(v.columns, i)
		if len(names) == 0 {
			continue
		}
		e := exclusion{Names: []string{c.Name}}
		var oid uint32
		rows, _ := f.conn.Query(ctx, renamedQuery, f.options.ExcludeColumns, t.Lineage, names, c.Name)
		if _, err := pgx.ForEachRow(rows, []any{&e.Entry, &oid, &e.Number}, func() error {
			if !f.isExcluded(oid, e.Number) {
				f.log.Warn("an excluded column may have been renamed; the columns that it may have become are excluded too; to publish them, "+
					"remove the entry from the list of excluded columns", "entry", e.Entry, "columns", names)
				f.pos.Excluded[oid], matched = append(f.pos.Excluded[oid], e), true
				f.pos.tablesChanged()
			}
			return nil
		}); err != nil {
			return fmt.Errorf("find the excluded columns of table %s: %w", t.SQLName, err)
		}
	}
	if !matched {
		return nil
	}
	f.closeSnapshot() // it would read those columns
	return f.inspectFirst(ctx, txn)
}

// possibleRenames returns the published columns that can be logged[i] under a new name.
func (t *table) possibleRenames(logged []column, i int) (names []string) {
	past := layoutRange{New: t.layout()}
	for _, c := range t.Columns {
		indexes := past.indexes(c.Number, len(logged))
		hasItsName := slices.ContainsFunc(indexes, func(n int) bool { return logged[n].Name == c.Name })
		if !c.excluded && !hasItsName && slices.Contains(indexes, i) {
			names = append(names, c.Name)
		}
	}
	return names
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
			if t := p.byOID[oid]; t != nil && t.hasColumn(e.Number) {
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
