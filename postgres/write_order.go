package postgres

import (
	"fmt"
	"reflect"
	"slices"

	"github.com/jackc/pgx/v5/pgtype"
)

// A batch must have the effect of its records written one by one. The table's definition decides how much freedom that
// leaves. In descending order of speed, a batch is written as:
//
//   - one net change per key, sorted by key (see coalesce), if its rows cannot affect each other
//   - one INSERT with a row per record, in order, if rows affect each other only at the moment they are written
//   - one statement per record, in a loop on the server (see sequential)

// ordering describes how the rows of one batch can affect each other.
type ordering struct {
	rows       bool // through triggers or further unique constraints
	deletes    bool // through foreign keys or differently encoded keys that are equal; or each must be verified
	statements bool // through anything that acts once per statement, such as AFTER triggers and self-references
}

func (l *layout) findOrdering() ordering {
	t := l.table
	o := ordering{
		rows:       t.Triggers || l.version && l.fields[l.key].column.Modifier >= 0, // the server rounds such versions
		deletes:    t.Referenced || slices.ContainsFunc(l.fields[:l.key], func(f field) bool { return !f.comparesBytewise() }),
		statements: t.PerStatement,
	}
	o.deletes = o.deletes || t.GuardedDeletes // see verifiedDelete
	for _, u := range t.uniques {
		coversKey := l.key > 0 && !slices.ContainsFunc(l.fields[:l.key], func(f field) bool { return !slices.Contains(u.Columns, f.column.Name) })
		written := slices.ContainsFunc(u.Columns, func(name string) bool { return !l.isDefaulted(name) })
		if !u.Plain || written && !coversKey {
			o.rows, o.statements = true, o.statements || u.Deferrable
		}
	}
	return o
}

// comparesBytewise reports whether the server considers two of the field's values equal only if their encodings are.
func (f *field) comparesBytewise() bool {
	c, oneForm := f.column, !f.text || f.canonical
	switch c.OID {
	case pgtype.TextOID, pgtype.VarcharOID:
		return c.Deterministic
	case pgtype.TimestampOID, pgtype.TimestamptzOID:
		return oneForm && c.Modifier < 0
	case pgtype.Int2OID, pgtype.Int4OID, pgtype.Int8OID, pgtype.DateOID, pgtype.BoolOID, pgtype.ByteaOID, pgtype.UUIDOID:
		return oneForm || f.typ.Kind() == reflect.Array // UUID types have one text form
	}
	return c.Category == enumCategory
}

// A writeMode overrides the way in which a batch is written, after an error that another way can avoid.
type writeMode uint8

const (
	fastest     writeMode = iota
	oneByOne              // a statement per record
	reinserting           // see reinsertion
)

// statement makes the statement that writes the batch.
func (b *batch) statement(mode writeMode) statement {
	switch o := b.ordering; {
	case len(b.changes) == 0:
		return statement{}
	case mode == reinserting && len(b.nullPatterns) == 0 && !b.table.GuardedDeletes:
		return b.reinsertion()
	case len(b.nullPatterns) > 0, mode == oneByOne || o.statements || b.deletes > 0 && (o.rows || o.deletes):
		return b.sequential()
	case b.key == 0:
		return b.setBased(b.rows(), nil)
	}
	rows, removed := b.coalesce()
	switch {
	case !b.ordering.rows:
		return b.setBased(rows, removed)
	case len(rows) == len(b.changes): // no key is repeated
		return b.setBased(b.rows(), nil)
	}
	return b.sequential()
}

// setBased returns common table expressions that delete the rows removed and then write rows.
func (b *batch) setBased(rows, removed [][]byte) statement {
	s, condition := b.deletion(rows, removed)
	s.with += ", written AS (" + b.insert("SELECT "+b.values()+" FROM "+source(guardParams+1, len(b.fields))+" WHERE "+condition) + ")"
	return s
}

// deletion returns a statement that has rows as parameters and deletes the rows removed, and the condition for writing rows after that.
func (b *batch) deletion(rows, removed [][]byte) (s statement, condition string) {
	s = statement{
		condition: b.table.name.fingerprint() + " = " + literal(b.table.Fingerprint),
		params:    b.encoder.columns(rows, len(b.fields)), types: arrayTypes(b.fields),
	}
	condition = guarded
	if len(removed) > 0 {
		from := source(guardParams+1+len(b.fields), b.deleteFields())
		s.with = fmt.Sprintf(", removed AS (DELETE FROM %s AS t USING %s WHERE %s AND %s RETURNING 1)",
			b.table.name.quoted(), from, guarded, b.matches(nil))
		s.params = append(s.params, b.encoder.columns(removed, b.deleteFields())...)
		s.types = append(s.types, arrayTypes(b.fields[:b.deleteFields()])...)
		condition += " AND (SELECT count(*) FROM removed) >= 0" // delete first, because a later record may reinsert the row
	}
	return s, condition
}

// sequentialLoop applies the rows of the cursor weir_rows, whose last column marks deletions. It checks the fingerprint
// last, when the transaction's lock keeps the table from changing.
const sequentialLoop = `#variable_conflict use_column
DECLARE changes refcursor := 'weir_rows'; r record; weir_visible boolean;
BEGIN
  IF current_setting('` + guardSetting + `') <> '1' THEN RETURN; END IF;
  LOOP
    FETCH changes INTO r;
    EXIT WHEN NOT FOUND;
    %s;
  END LOOP;
  CLOSE changes;
  IF %s <> %s THEN RAISE 'the table was altered' USING ERRCODE = '` + serializationFailure + `'; END IF;
END`

// sequential returns a statement that applies the changes one by one. A statement per record from the client would
// hold locks while data is still being sent. A cursor instead hands all data to a PL/pgSQL loop before it starts.
func (b *batch) sequential() statement {
	change := b.insert("VALUES (" + b.values() + ")")
	if b.key > 0 {
		change = fmt.Sprintf("IF r.c%d THEN %s; ELSE %s; END IF", len(b.fields), b.deleteByPattern(), change)
	}
	deleted := appendArrayHeader(nil, pgtype.BoolOID, len(b.changes))
	for _, c := range b.changes {
		if deleted = append(deleted, 0, 0, 0, 1, 0); c.deleted {
			deleted[len(deleted)-1] = 1
		}
	}
	declare := step{
		sql:    "DECLARE weir_rows NO SCROLL CURSOR FOR SELECT * FROM " + source(1, len(b.fields)+1),
		params: append(b.encoder.columns(b.rows(), len(b.fields)), deleted), types: append(arrayTypes(b.fields), pgtype.BoolArrayOID),
	}
	loop := fmt.Sprintf(sequentialLoop, change, b.table.name.fingerprint(), literal(b.table.Fingerprint))
	return statement{before: []step{{sql: "BEGIN"}, declare}, after: []step{{sql: "DO " + literal(loop)}, {sql: "COMMIT"}}}
}

// verifiedDelete raises an error if row-level security keeps a visible row, which DELETE alone skips silently. A trigger
// may keep the row too, as for a soft delete. The setting tells the two apart: set_config is not leakproof, so the server
// passes it only rows that the policies admit. Looking before and after excludes concurrent inserts and deletes.
const verifiedDelete = `weir_visible := EXISTS (SELECT FROM %[1]s AS t WHERE %[2]s);
    PERFORM set_config('weir.admitted', '', true);
    DELETE FROM %[1]s AS t WHERE %[2]s AND CASE WHEN %[2]s THEN set_config('weir.admitted', num_nonnulls(t.%[3]s)::text, true) <> '' END;
    IF NOT FOUND AND weir_visible AND current_setting('weir.admitted') = '' THEN
      IF EXISTS (SELECT FROM %[1]s AS t WHERE %[2]s) THEN
        RAISE insufficient_privilege USING MESSAGE = 'a row-level security policy does not allow deleting the row';
      END IF;
    END IF`

// deleteRow returns the PL/pgSQL code that applies the tombstone r.
func (l *layout) deleteRow(nulls nullPattern) string {
	if l.table.GuardedDeletes {
		return fmt.Sprintf(verifiedDelete, l.table.name.quoted(), l.matches(nulls), quoted(l.fields[0].column.Name))
	}
	return fmt.Sprintf("DELETE FROM %s AS t WHERE %s", l.table.name.quoted(), l.matches(nulls))
}
