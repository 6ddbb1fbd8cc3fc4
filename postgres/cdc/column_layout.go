package cdc

import (
	"fmt"
	"hash/crc32"
	"slices"
)

// The log lists a table's columns by name, in the order of their attnums. Any column can have had any name between two inspections, so
// only the order and the number of the columns prove which one is which. A column that can be an excluded one is withheld.

// layout says which attnums of a table were in the log at an inspection. The zero value stands for an unknown past.
type layout struct {
	Width      int    `json:"w,omitempty"` // the greatest attnum
	Dropped    []int  `json:"d,omitempty"`
	Hidden     []int  `json:"h,omitempty"` // generated, or not in the column list
	Version    uint32 `json:"v,omitempty"` // changes when any column is altered
	Membership uint32 `json:"m,omitempty"` // changes with the column list
}

func (t *table) layout() layout {
	l := t.Attributes
	l.Membership = t.Membership
	for n := 1; n <= l.Width; n++ {
		if !slices.Contains(l.Dropped, n) && !t.hasColumn(n) {
			l.Hidden = append(l.Hidden, n)
		}
	}
	return l
}

func (t *table) hasColumn(number int) bool {
	return slices.ContainsFunc(t.Columns, func(c column) bool { return c.Number == number })
}

func (l layout) has(n int) bool {
	return n <= l.Width && !slices.Contains(l.Dropped, n) && !slices.Contains(l.Hidden, n)
}

// index returns the number of logged columns before an attnum.
func (l layout) index(number int) (count int) {
	for n := 1; n < number; n++ {
		if l.has(n) {
			count++
		}
	}
	return count
}

// layoutRange is a layout from before the retained log, and the latest one.
type layoutRange struct {
	Old   layout `json:"o,omitzero"`
	New   layout `json:"n"`
	Since lsn    `json:"s,omitempty"` // the log has New from here on

	Leading int    `json:"l,omitempty"` // the number of columns of New before the last excluded one
	Digest  uint32 `json:"d,omitempty"` // of those columns
}

// at returns the range for the transactions from a commit on, with Old set.
func (r layoutRange) at(commit lsn) layoutRange {
	if commit >= r.Since {
		r.Old = r.New
	}
	return r
}

// update returns the range after an inspection.
func (r layoutRange) update(now layout, retained, readAt lsn) layoutRange {
	if now.Version != r.New.Version || now.Membership != r.New.Membership || !slices.Equal(now.Hidden, r.New.Hidden) {
		return layoutRange{Old: r.at(retained).Old, New: now, Since: readAt}
	}
	if retained >= r.Since {
		return layoutRange{New: now}
	}
	return r
}

// indexes returns where the column with an attnum can be in a list of count columns from the log.
func (r layoutRange) indexes(number, count int) (indexes []int) {
	sameList := r.Old.Width == 0 || r.Old.Membership == r.New.Membership
	var before, after struct{ least, most int }
	for n := 1; n <= r.New.Width; n++ {
		wasHidden := slices.Contains(r.Old.Hidden, n)
		staysHidden := sameList && wasHidden && slices.Contains(r.New.Hidden, n)
		isAbsent := staysHidden || slices.Contains(r.Old.Dropped, n)
		if n == number && isAbsent {
			return nil
		}
		if n == number || isAbsent {
			continue
		}
		side := &before
		if n > number {
			side = &after
		}
		side.most++
		if existed := n <= max(r.Old.Width, number); existed && sameList && !wasHidden && r.New.has(n) {
			side.least++
		}
	}
	for i := max(before.least, count-1-after.most); i <= min(before.most, count-1-after.least); i++ {
		indexes = append(indexes, i)
	}
	return indexes
}

// updateLayouts keeps a layoutRange for each table with excluded columns.
func (f *tablesFeed) updateLayouts(p *publication) {
	layouts := map[uint32]layoutRange{}
	for oid := range f.pos.Excluded {
		r, known := f.pos.Layouts[oid]
		if t := p.byOID[oid]; t != nil {
			r = r.update(t.layout(), f.pos.retained(), p.readAt)
			r.Leading = 0
			for i, c := range t.Columns {
				if f.isExcluded(oid, c.Number) {
					r.Leading = i
				}
			}
			r.Digest = digestOf(t.Columns[:r.Leading])
			layouts[oid] = r
		} else if known {
			layouts[oid] = r
		}
	}
	f.pos.Layouts = layouts
}

func digestOf(columns []column) uint32 {
	var text []byte
	for _, c := range columns {
		text = fmt.Appendln(text, c.Name, c.Type)
	}
	return crc32.ChecksumIEEE(text)
}

// mayHaveMoved reports whether an excluded column can have another index than at the last inspection, because an earlier one was dropped.
func (r layoutRange) mayHaveMoved(logged []column) bool {
	return len(logged) < r.Leading || digestOf(logged[:r.Leading]) != r.Digest
}

// markLogged sets column.excluded in a definition from the log. It returns the indexes of those that may be other columns.
func (f *tablesFeed) markLogged(txn *transaction, v *version) (doubtful []int, _ error) {
	exclusions, t := f.pos.Excluded[v.oid], f.published.byOID[v.oid]
	var now []column
	if t != nil {
		now = t.Columns
	}
	r := f.pos.Layouts[v.oid].at(txn.commit)
	byName := t != nil && r.namesHold(v.columns, now, exclusions)
	names := f.listedNames() // no inspection may have seen a column that has gone since
	for _, e := range exclusions {
		names = append(names, e.Names...)
	}
	for i, c := range v.columns {
		if same := findColumns(now, []string{c.Name}); same != nil {
			v.columns[i].excluded = now[same[0]].excluded
		} else {
			v.columns[i].excluded = slices.Contains(names, c.Name)
		}
		if f.isUnlisted(f.pos.Tables[v.oid].Topic, c.Name) {
			v.columns[i].excluded = true
		}
	}
	if byName {
		return nil, nil
	}
	hasMoved := txn.commit >= r.Since && r.mayHaveMoved(v.columns)
	for _, e := range exclusions {
		if t == nil && (hasMoved || !r.confirms(e, v.columns)) {
			return nil, stop("the log does not identify the excluded column %s, which may have had another name", e.Entry)
		}
		indexes := r.indexes(e.Number, len(v.columns))
		isCertain := len(indexes) == 1 && r.Old.has(e.Number) && r.New.has(e.Number) && r.Old.Membership == r.New.Membership
		for _, i := range indexes {
			if !isCertain && !v.columns[i].excluded {
				doubtful = append(doubtful, i)
			}
			v.columns[i].excluded = true
		}
	}
	if txn.commit < r.Since {
		v.expires = r.Since
	}
	return doubtful, nil
}

// namesHold reports whether the logged columns are the current ones of the same names. For changes from before the first inspection
// with an exclusion, there is no evidence but the names.
func (r layoutRange) namesHold(logged, now []column, exclusions []exclusion) bool {
	if r.Old.Width != 0 {
		return r.Old.Version == r.New.Version
	}
	isDropped := func(e exclusion) bool { return e.Dropped != 0 }
	return sameColumns(logged, now[:min(len(now), len(logged))]) && !slices.ContainsFunc(exclusions, isDropped)
}

// confirms reports whether the logged columns of a table that has left the publication account for an excluded column. No inspection
// has seen the last migrations of such a table.
func (r layoutRange) confirms(e exclusion, logged []column) bool {
	i := slices.IndexFunc(logged, func(c column) bool { return slices.Contains(e.Names, c.Name) })
	if i < 0 {
		return e.Number <= r.New.Width && !r.New.has(e.Number)
	}
	return r.New.Width == 0 || i == r.New.index(e.Number) || slices.Contains(r.indexes(e.Number, len(logged)), i)
}

// withhold marks the excluded columns of a definition from the log, and has a later copy supply the values that its records lack.
// current is nil if the table has left its topic.
func (f *tablesFeed) withhold(txn *transaction, v *version, key []int, current *table) error {
	v.expires = endOfLog
	doubtful, err := f.markLogged(txn, v)
	if err != nil || current == nil {
		return err
	}
	for n, i := range key {
		isSecret := len(f.pos.Excluded[v.oid]) > 0 && v.columns[i].excluded && !slices.Contains(doubtful, i)
		if isSecret && !f.isExcluded(v.oid, current.key.Columns[n].Number) {
			return unkeyed("the key of table %s may have been an excluded column", v.name)
		}
	}
	const inDoubt = "some records omit a column that may be an excluded one under another name"
	switch {
	case len(doubtful) > 0 && current.isKeyless():
		f.noteLoggedDrift(txn, current.topic, inDoubt)
	case len(doubtful) > 0:
		f.refreshAfter(txn, current, inDoubt)
	case !current.writesLike(v.columns): // the inspections miss a change that is undone between two of them
		f.refreshAfter(txn, current, columnsChanged)
	}
	return nil
}
