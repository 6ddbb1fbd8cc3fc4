package postgres

import (
	"encoding/json"
	"fmt"
	"reflect"
	"strings"
	"time"
	"unicode"

	"github.com/jackc/pgx/v5/pgtype"

	"github.com/weirstream/weir/internal/data/remedy"
)

// This file builds the SQL statements that error messages suggest.

func (t *table) grantAdvice(privileges []string) string {
	return fmt.Sprintf("the table's owner can run:\nGRANT %s ON %s TO %s;", strings.Join(privileges, ", "), t.name.quoted(), quoted(t.Role))
}

func (t *table) missingPolicyError(command string) error {
	condition := "USING (true)"
	if command == "INSERT" {
		condition = "WITH CHECK (true)"
	}
	return fmt.Errorf("table %s has row-level security, but no %s policy for user %s; the table's owner can admit all rows with:\n"+
		"CREATE POLICY %s ON %s FOR %[2]s TO %[6]s %s;",
		t.name, command, t.Role, quoted("weir_"+strings.ToLower(command)), t.name.quoted(), quoted(t.Role), condition)
}

func (t *table) missingLanguageError() error {
	return fmt.Errorf("table %s must be written with a statement per record, and the sink runs those statements in PL/pgSQL, "+
		"but user %s may not use that language; a superuser can run:\nCREATE EXTENSION IF NOT EXISTS plpgsql; "+
		"GRANT USAGE ON LANGUAGE plpgsql TO %s;", t.name, t.Role, quoted(t.Role))
}

// typeAdvice says how to make a field and its column compatible. It never suggests turning a typed column into text or JSON.
func (t *table) typeAdvice(f *field) string {
	advice := "change the field's type"
	switch c := f.column; {
	case c.isInteger():
		advice += " to int64"
	case c.isFloat():
		advice += " to float64"
	case c.OID == pgtype.BoolOID:
		advice += " to bool"
	case c.Category == dateTimeCategory:
		advice += " to time.Time"
	case c.Category == stringCategory:
		advice += " to string"
	}
	if columnType := columnTypeFor(f.typ); columnType != "text" && columnType != "jsonb" {
		return remedy.Choice(advice, fmt.Sprintf("change the column's type with ALTER TABLE %s ALTER COLUMN %s TYPE %s",
			t.name.quoted(), quoted(f.column.Name), columnType))
	}
	return advice + " and convert the value in the row function"
}

// createStatement returns a CREATE TABLE statement that fits the struct type row. key lists the primary key's columns.
func createStatement(name tableName, row reflect.Type, key []string) string {
	var parts []string
	for _, f := range flatten(row, nil) {
		parts = append(parts, quoted(columnNameFor(f))+" "+columnTypeFor(f.Type))
	}
	if len(key) > 0 {
		parts = append(parts, "PRIMARY KEY ("+quotedList(key)+")")
	}
	return "CREATE TABLE " + name.quoted() + " (" + strings.Join(parts, ", ") + ");"
}

// columnNameFor returns the field's tag, or its name in snake case.
func columnNameFor(f reflect.StructField) string {
	if tag, tagged := columnTag(f); tagged {
		return tag
	}
	var name strings.Builder
	previous := '_'
	for _, r := range f.Name {
		if unicode.IsUpper(r) && unicode.IsLower(previous) {
			name.WriteByte('_')
		}
		name.WriteRune(unicode.ToLower(r))
		previous = r
	}
	return name.String()
}

// columnTypesByName maps the names of well-known Go types, such as those of pgtype, to column types.
var columnTypesByName = map[string]string{
	"UUID": "uuid", "Decimal": "numeric", "Numeric": "numeric", "Rat": "numeric", "Date": "date", "Timestamp": "timestamp",
	"Interval": "interval", "Addr": "inet", "IP": "inet", "Prefix": "cidr",
}

// columnTypeFor returns a column type that can store values of type t.
func columnTypeFor(t reflect.Type) string {
	if t.Kind() == reflect.Pointer {
		t = t.Elem()
	}
	switch t {
	case reflect.TypeFor[time.Time]():
		return "timestamptz"
	case reflect.TypeFor[time.Duration]():
		return "interval"
	case reflect.TypeFor[json.RawMessage]():
		return "jsonb"
	}
	if name, ok := columnTypesByName[t.Name()]; ok {
		return name
	}
	switch zero := reflect.Zero(t); {
	case t.Kind() == reflect.Bool:
		return "boolean"
	case zero.CanInt() || zero.CanUint():
		return "bigint"
	case zero.CanFloat():
		return "double precision"
	case t.Kind() == reflect.Slice && t.Elem().Kind() == reflect.Uint8:
		return "bytea"
	case t.Kind() == reflect.Slice && t.Elem().Kind() != reflect.Slice && t.Elem().Kind() != reflect.Pointer:
		if element := columnTypeFor(t.Elem()); element != "jsonb" {
			return element + "[]"
		}
	case isNullable(t):
		return columnTypeFor(t.Field(0).Type)
	case t.Kind() == reflect.String || t.Implements(valuerType):
		return "text"
	}
	return "jsonb"
}
