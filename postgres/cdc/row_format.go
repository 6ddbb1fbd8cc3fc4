package cdc

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgtype"
)

// rowFormat encodes the rows of one version of a table. The snapshot and the log use the same code on the same text.
type rowFormat struct {
	columns   []column
	types     []*valueType
	labels    [][]byte       // what precedes each value, such as "name":
	fields    []int          // indexes of the columns that are not excluded
	key       []int          // indexes of the key columns; empty if the table has no key
	keyLabels [][]byte       // like labels, if the key is an object, as in Debezium's format
	enums     map[int]uint32 // by index, the base types that may be enums
}

// findColumns returns the indexes of the named columns, or nil if one is missing.
func findColumns(columns []column, names []string) (indexes []int) {
	for _, name := range names {
		i := slices.IndexFunc(columns, func(c column) bool { return c.Name == name })
		if i < 0 {
			return nil
		}
		indexes = append(indexes, i)
	}
	return indexes
}

func sameColumns(a, b []column) bool {
	return slices.EqualFunc(a, b, func(a, b column) bool { return a.Name == b.Name && a.Type == b.Type })
}

// estimate returns a size that the key and the value of a record rarely exceed.
func (f *rowFormat) estimate(row [][]byte, keyOnly bool) (size int) {
	const punctuation = 4
	for _, i := range f.key {
		size += len(row[i]) + punctuation
	}
	if !keyOnly {
		for _, i := range f.fields {
			size += len(f.labels[i]) + len(row[i]) + punctuation
		}
	}
	return size + size/8
}

func (f *rowFormat) appendRow(dst []byte, row [][]byte) ([]byte, error) {
	return f.appendObject(dst, row, f.fields, f.labels)
}

func (f *rowFormat) appendObject(dst []byte, row [][]byte, fields []int, labels [][]byte) (_ []byte, err error) {
	dst = append(dst, '{')
	for n, i := range fields {
		if n > 0 {
			dst = append(dst, ',')
		}
		if dst, err = f.types[i].appendJSON(append(dst, labels[i]...), row[i]); err != nil {
			return dst, fmt.Errorf("column %s: %w", f.columns[i].Name, err)
		}
		if f.types[i].kind == jsonValue && string(bytes.TrimSpace(row[i])) == "null" {
			dst = append(dst, '\t') // by which a SQL table tells JSON's null from NULL; other readers ignore it
		}
	}
	return append(dst, '}'), nil
}

func (f *rowFormat) appendKey(dst []byte, row [][]byte) (_ []byte, err error) {
	if f.keyLabels != nil {
		return f.appendObject(dst, row, f.key, f.keyLabels)
	}
	if len(f.key) == 1 {
		return f.types[f.key[0]].appendKey(dst, row[f.key[0]])
	}
	separator := byte('[')
	for _, i := range f.key {
		if dst, err = f.types[i].appendJSON(append(dst, separator), row[i]); err != nil {
			return dst, err
		}
		separator = ','
	}
	return append(dst, ']'), nil
}

// keyText returns the values of the key columns, as the server accepts them in a query.
func (f *rowFormat) keyText(row [][]byte) []string {
	key := make([]string, len(f.key))
	for n, i := range f.key {
		key[n] = string(row[i])
	}
	return key
}

// firstUserOID is the lowest OID of an object that initdb has not created.
const firstUserOID = 16384

var builtinKinds = map[uint32]valueKind{
	pgtype.Int2OID: numberValue, pgtype.Int4OID: numberValue, pgtype.Int8OID: numberValue, pgtype.OIDOID: numberValue,
	pgtype.Float4OID: numberValue, pgtype.Float8OID: numberValue, pgtype.NumericOID: numberValue,
	pgtype.BoolOID: boolValue, pgtype.JSONOID: jsonValue, pgtype.JSONBOID: jsonValue, pgtype.ByteaOID: byteaValue,
	pgtype.TimestampOID: timestampValue, pgtype.TimestamptzOID: timestampValue,
	pgtype.TextOID: textValue, pgtype.VarcharOID: textValue, pgtype.UUIDOID: textValue,
}

// typeCatalog resolves type OIDs. It has an entry for each column type that the session has seen.
type typeCatalog struct {
	conn     *pgx.Conn
	debezium *Debezium // nil unless that is the format
	known    map[uint32]*valueType
}

// newFormat returns the format of rows with the given columns. For keyFields, see tableState.KeyFields.
func (c *typeCatalog) newFormat(ctx context.Context, columns []column, key []int, keyFields []string) (*rowFormat, error) {
	ctx, cancel := context.WithTimeout(ctx, queryTimeout)
	defer cancel()
	f := &rowFormat{columns: columns, key: key, enums: map[int]uint32{}}
	for i, col := range columns {
		t, err := c.resolve(ctx, col.Type, col.baseType)
		if err != nil {
			return nil, fmt.Errorf("look up the type of column %s: %w", col.Name, err)
		}
		if t.kind == textValue && t.oid >= firstUserOID {
			f.enums[i] = t.oid
		}
		label := appendString(nil, []byte(col.Name))
		if c.debezium != nil {
			t, label = c.debezium.valueType(t, col.Modifier), appendJacksonString(nil, []byte(col.Name))
		}
		if f.types, f.labels = append(f.types, t), append(f.labels, append(label, ':')); !col.excluded {
			f.fields = append(f.fields, i)
		}
	}
	if c.debezium != nil {
		f.keyLabels = slices.Clone(f.labels)
		for n := range min(len(key), len(keyFields)) {
			f.keyLabels[key[n]] = append(appendJacksonString(nil, []byte(keyFields[n])), ':')
		}
	}
	return f, nil
}

// resolve looks up a type. If it has been dropped since the change, the built-in type named fallback takes its place, or else text.
func (c *typeCatalog) resolve(ctx context.Context, oid uint32, fallback string) (*valueType, error) {
	if kind, ok := builtinKinds[oid]; ok {
		return &valueType{kind: kind, oid: oid, modifier: -1}, nil
	}
	if t := c.known[oid]; t != nil {
		return t, nil
	}
	var found, base, element uint32
	var modifier int32
	var delimiter string
	err := c.conn.QueryRow(ctx, `SELECT oid, typbasetype, CASE typoutput WHEN 'array_out'::regproc THEN typelem ELSE 0::oid END,
		typdelim::text, typtypmod FROM pg_type WHERE oid = $1 OR typname = $2 AND typnamespace = 'pg_catalog'::regnamespace
		ORDER BY oid <> $1 LIMIT 1`, oid, fallback).Scan(&found, &base, &element, &delimiter, &modifier)
	t := &valueType{kind: textValue, oid: oid, modifier: -1}
	switch {
	case errors.Is(err, pgx.ErrNoRows):
		err = nil
	case err != nil:
	case found != oid:
		t, err = c.resolve(ctx, found, "")
	case base != 0: // a domain
		if t, err = c.resolve(ctx, base, ""); err == nil && modifier >= 0 {
			t = new(*t)
			t.modifier = modifier
		}
	case element != 0 && len(delimiter) == 1:
		t.kind, t.delimiter = arrayValue, delimiter[0]
		t.element, err = c.resolve(ctx, element, "")
	}
	if err != nil {
		return nil, err
	}
	c.known[oid] = t
	return t, nil
}
