package database

import (
	"errors"
	"slices"
	"strings"

	"github.com/weirstream/weir/streamsql/internal/plan"
	"github.com/weirstream/weir/streamsql/internal/value"
)

// A sourceTable is the definition of a captured table in the database.
type sourceTable struct {
	exists     bool
	published  bool // with all its partitions
	columns    []sourceColumn
	key        []string
	partitions []string // quoted
}

type sourceColumn struct {
	Name, Type string // a domain has the name of its base type
	SQLType    string // for casts, which would take a bare "character" for character(1)
	Modifier   int    // or -1
	Captured   bool

	IsEnum, IsArray bool
	Collation       string // quoted; empty if the type has none
	IsDeterministic bool
}

// modifierOffset is added to the length or the precision and scale in a type modifier.
const modifierOffset = 4

// scale returns the number of digits after the point, if the type of a number limits it.
func (c sourceColumn) scale() (int, bool) {
	if c.Type != "numeric" {
		return 0, slices.Contains(c.postgresType().readAs, value.BigInt)
	}
	const signBit = 1 << 10 // the scale has 11 bits
	bits := (c.Modifier - modifierOffset) & (2*signBit - 1)
	return (bits ^ signBit) - signBit, c.Modifier >= modifierOffset
}

// compare returns the differences from the declaration that would give wrong rows.
func (s sourceTable) compare(t *plan.Table) error {
	if !s.exists {
		return t.At.Errorf("%s does not exist, or is a view or a partition; correct the option table, or %s",
			t.Captured, variableOf(t.Captured.Database))
	}
	var problems []error
	for _, c := range t.Columns {
		switch actual := s.column(c); {
		case c.Generated:
		case actual.Name == "":
			problems = append(problems, t.At.Errorf("%s has no column %s; add the column in the database, "+
				"or remove it from this CREATE TABLE", t.Captured, c.Name))
		case slices.Contains(t.Excluded, actual.Name):
			problems = append(problems, t.At.Errorf("column %s is excluded, so it would be NULL; remove it from this CREATE TABLE or from the "+
				"option exclude", c.Name))
		case !actual.Captured:
			problems = append(problems, t.At.Errorf("column %s of %s is generated or not published, so it would be NULL; if it is "+
				"generated, compute it here with GENERATED ALWAYS AS, and otherwise add it to the publication's column list with "+
				"ALTER PUBLICATION", c.Name, t.Captured))
		case !actual.isReadableAs(c.Type.Kind):
			problems = append(problems, t.At.Errorf("column %s of %s has type %s, not %s; declare it with that type or as text",
				c.Name, t.Captured, actual.Type, c.Type))
		}
	}
	isKeyColumn := func(column int, name string) bool { return s.column(t.Columns[column]).Name == name }
	if len(s.key) == 0 {
		problems = append(problems, t.At.Errorf("%s has no primary key; add one with ALTER TABLE", t.Captured))
	} else if !slices.EqualFunc(t.PrimaryKey, s.key, isKeyColumn) {
		problems = append(problems, t.At.Errorf("%s has another key; declare PRIMARY KEY (%s)", t.Captured, strings.Join(s.key, ", ")))
	}
	return errors.Join(problems...)
}

// checkExclusions keeps a column from reaching Kafka because its name is misspelled.
func (s sourceTable) checkExclusions(t *plan.Table) error {
	for _, name := range t.Excluded {
		if s.exists && !s.column(value.Column{Name: name, Quoted: true}).Captured {
			return t.At.Errorf("%s has no published column %s; correct the option exclude", t.Captured, sqlName(name))
		}
	}
	return nil
}

// column matches names as a value.Decoder does. It returns the zero value if there is no such column.
func (s sourceTable) column(c value.Column) (found sourceColumn) {
	for _, actual := range s.columns {
		if actual.Name == c.Name {
			return actual
		} else if c.Matches(actual.Name) {
			found = actual
		}
	}
	return found
}
