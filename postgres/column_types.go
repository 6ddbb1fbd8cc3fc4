package postgres

import (
	"context"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgtype"
)

// moneyOID is the OID of the type money, for which pgtype has no constant.
const moneyOID = 790

// Values of pg_type.typcategory.
const (
	arrayCategory    = "A"
	dateTimeCategory = "D"
	enumCategory     = "E"
	numberCategory   = "N"
	stringCategory   = "S"
)

// dataType is the type of a column, of an array's elements or of a range's bounds. A domain stands for its base type.
type dataType struct {
	OID       uint32
	Type      string // SQL name without a length, because a cast to varchar(5) would truncate silently
	Array     uint32 // OID of the array type, or 0
	Category  string
	Modifier  int32     // length or precision, encoded as in pg_attribute.atttypmod, or -1; for money, its decimal places
	Delimiter string    // separates values of this type in an array literal
	Element   *dataType // of an array or a range, otherwise nil
}

// scale returns the number of decimal places that a numeric or money type stores, if that is limited.
func (t *dataType) scale() (places int, limited bool) {
	switch {
	case t.OID == moneyOID:
		return int(t.Modifier), true
	case t.OID == pgtype.NumericOID && t.Modifier >= 0:
		return int(((t.Modifier-4)&0x7ff)^0x400) - 0x400, true // the low 11 bits, signed
	}
	return 0, false
}

func (t *dataType) isInteger() bool {
	return t.OID == pgtype.Int8OID || t.OID == pgtype.Int4OID || t.OID == pgtype.Int2OID || t.OID == pgtype.OIDOID
}

func (t *dataType) isFloat() bool { return t.OID == pgtype.Float8OID || t.OID == pgtype.Float4OID }

func (t *dataType) isJSON() bool { return t.OID == pgtype.JSONBOID || t.OID == pgtype.JSONOID }

// catalogType is a row of pg_type.
type catalogType struct {
	OID, Array, Wraps         uint32 // Wraps is the base, element or bound type, or 0
	Name, Category, Delimiter string
	Domain                    bool
	Modifier                  int32
}

const typesOf = `
WITH RECURSIVE used(id, wraps) AS (
  SELECT 0::oid, atttypid FROM pg_attribute WHERE attrelid = $1 AND attnum > 0
  UNION SELECT t.oid, coalesce(rngsubtype, CASE WHEN typtype = 'd' THEN typbasetype WHEN typcategory = 'A' THEN typelem END, 0)
  FROM used JOIN pg_type t ON t.oid = wraps LEFT JOIN pg_range ON rngtypid = t.oid)
SELECT t.oid, typarray AS array, wraps, format_type(t.oid, -1) AS name, typcategory::text AS category, typdelim::text AS delimiter,
  typtype = 'd' AS domain, CASE t.oid WHEN 'money'::regtype THEN scale(0::money::numeric) ELSE typtypmod END AS modifier
FROM used JOIN pg_type t ON t.oid = id`

// typeCatalog holds the types that a table's columns are made of, by OID.
type typeCatalog map[uint32]catalogType

func readTypes(ctx context.Context, conn *pgx.Conn, table uint32) (typeCatalog, error) {
	rows, err := collect[catalogType](ctx, conn, typesOf, table)
	types := typeCatalog{}
	for _, t := range rows {
		types[t.OID] = t
	}
	return types, err
}

// resolve describes the type oid, declared with the given modifier.
func (c typeCatalog) resolve(oid uint32, modifier int32) *dataType {
	t := c[oid]
	if modifier < 0 {
		modifier = t.Modifier
	}
	if t.Domain {
		return c.resolve(t.Wraps, modifier)
	}
	resolved := &dataType{OID: oid, Type: t.Name, Array: t.Array, Category: t.Category, Modifier: modifier, Delimiter: t.Delimiter}
	if t.Wraps != 0 {
		resolved.Element = c.resolve(t.Wraps, modifier)
	}
	return resolved
}
