package cdc

import (
	"cmp"
	"context"
	"fmt"
	"hash/crc32"
	"slices"
	"strings"

	"github.com/jackc/pgx/v5/pgtype"
)

// form identifies how the column's values are written. If it changes, so can the keys of existing rows, without a change in the log.
func (k keyColumn) form() string {
	switch k.BaseType {
	case pgtype.Int2OID, pgtype.Int4OID, pgtype.Int8OID:
		return "i"
	case pgtype.TextOID, pgtype.VarcharOID:
		return "s"
	case pgtype.NumericOID:
		const header, scaleBits = 4, 0x7ff
		if k.Modifier < 0 {
			return "n"
		}
		return fmt.Sprint("n", (k.Modifier-header)&scaleBits) // the precision does not affect the text
	}
	if len(k.Labels) > 0 {
		return enumForm(k.Labels)
	}
	return fmt.Sprintf("%d/%d", k.BaseType, k.Modifier)
}

func enumForm(labels []string) string {
	return fmt.Sprintf("e%d/%x", len(labels), crc32.ChecksumIEEE([]byte(strings.Join(labels, "\x00"))))
}

// extendsEnum reports whether labels start with those of an earlier enumForm.
func extendsEnum(labels []string, earlier string) bool {
	var n int
	_, err := fmt.Sscanf(earlier, "e%d/", &n)
	return err == nil && n > 0 && n <= len(labels) && enumForm(labels[:n]) == earlier
}

// keeps reports whether values that were written in an earlier form still have the same text. An enum may have gained labels.
func (k keyColumn) keeps(earlier string) bool {
	return k.form() == earlier || extendsEnum(k.Labels, earlier)
}

func (t *table) keyForms() (forms []string) {
	for _, k := range t.key.Columns {
		forms = append(forms, k.form())
	}
	return forms
}

// reformedKey returns the name of a key column that does not keep its earlier form, or "".
func (t *table) reformedKey(earlier []string) string {
	for i, k := range t.key.Columns {
		if i < len(earlier) && !k.keeps(earlier[i]) {
			return k.Name
		}
	}
	return ""
}

// reformsOnlyStrings reports whether each key column that does not keep its earlier form was and is a text, a UUID or an enum.
func (t *table) reformsOnlyStrings(earlier []string) bool {
	isString := func(form string) bool {
		return form == "s" || strings.HasPrefix(form, "e") || form == keyColumn{BaseType: pgtype.UUIDOID, Modifier: -1}.form()
	}
	for i, k := range t.key.Columns {
		if i < len(earlier) && !k.keeps(earlier[i]) && (!isString(earlier[i]) || !isString(k.form())) {
			return false
		}
	}
	return true
}

// compareLoggedKey returns an error if the key columns had another form in the log, as after a migration that was rolled back.
func (f *tablesFeed) compareLoggedKey(ctx context.Context, v *version, key []int, current *table) error {
	ctx, cancel := context.WithTimeout(ctx, queryTimeout)
	defer cancel()
	for n, k := range current.key.Columns {
		c := v.columns[key[n]]
		base, err := f.types.resolve(ctx, c.Type, c.baseType)
		if err != nil {
			return err
		}
		logged := keyColumn{BaseType: base.oid, Modifier: max(base.modifier, c.Modifier)}
		isCurrent := func(o column) bool { return o.Number == k.Number && o.Type == c.Type && o.Modifier == c.Modifier }
		if !slices.ContainsFunc(current.Columns, isCurrent) && logged.form() != k.form() {
			return unkeyed("key column %s of table %s had another type", c.Name, current.SQLName)
		}
	}
	return nil
}

// encoding identifies the options that affect the table's keys.
func (t *table) encoding(d *Debezium) string {
	switch {
	case d == nil:
		return ""
	case slices.ContainsFunc(t.key.Columns, func(k keyColumn) bool { return k.BaseType == pgtype.NumericOID || k.BaseType == moneyOID }):
		return "Debezium's format with the decimal mode " + string(cmp.Or(d.Decimals, DecimalPrecise))
	}
	return "Debezium's format"
}
