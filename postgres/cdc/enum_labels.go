package cdc

import (
	"context"
	"fmt"
	"maps"
	"slices"

	"github.com/jackc/pgx/v5"
)

// Renaming an enum label changes rows without a trace in the log, so their table is copied again.

const labelRenamed = "an enum label was renamed"

// readLabels sets p.labels and p.enums.
func (s *session) readLabels(ctx context.Context, p *publication) error {
	p.labels, p.enums = map[uint32]map[uint32]string{}, map[uint32]map[string]bool{}
	var container, oid uint32
	var label string
	var isEnum bool
	rows, _ := s.conn.Query(ctx, labelsQuery)
	if _, err := pgx.ForEachRow(rows, []any{&container, &isEnum, &oid, &label}, func() error {
		if p.labels[container] == nil {
			p.labels[container] = map[uint32]string{}
		}
		p.labels[container][oid] = label
		if isEnum {
			if p.enums[container] == nil {
				p.enums[container] = map[string]bool{}
			}
			p.enums[container][label] = true
		}
		return nil
	}); err != nil {
		return fmt.Errorf("read the labels of enums: %w", err)
	}
	return nil
}

// labelsOf returns the enum labels that a value of a type can contain, in the order of their creation.
func (p *publication) labelsOf(typeOID uint32) (labels []string) {
	for _, oid := range slices.Sorted(maps.Keys(p.labels[typeOID])) {
		labels = append(labels, p.labels[typeOID][oid])
	}
	return labels
}

// labelForms returns the value of tableState.Labels.
func (p *publication) labelForms(t *table) (forms map[uint32]string) {
	for _, c := range t.Columns {
		if p.labels[c.Type] != nil && t.needs(c) {
			if forms == nil {
				forms = map[uint32]string{}
			}
			forms[c.Type] = enumForm(p.labelsOf(c.Type))
		}
	}
	return forms
}

// isRelabeled reports whether a label in a table's columns was renamed since labelForms returned earlier.
func (p *publication) isRelabeled(t *table, earlier map[uint32]string) bool {
	return slices.ContainsFunc(t.Columns, func(c column) bool {
		return earlier[c.Type] != "" && t.needs(c) && !extendsEnum(p.labelsOf(c.Type), earlier[c.Type])
	})
}

// checkLabels finds a label in a logged row that was added and renamed between two inspections. It does not look inside of arrays and
// composite values.
func (f *tablesFeed) checkLabels(ctx context.Context, txn *transaction, v *version, row [][]byte) error {
	if len(f.published.enums) == 0 || len(row) == 0 {
		return nil
	}
	isUnknown := func(i int) bool {
		labels := f.published.enums[v.format.enums[i]]
		return labels != nil && row[i] != nil && !labels[string(row[i])]
	}
	if len(v.format.enums) == 0 || !slices.ContainsFunc(v.format.fields, isUnknown) {
		return nil
	}
	switch t := f.tables[v.oid]; {
	case t == nil || t.isKeyless() || !f.pos.followsLog(v.oid):
	case !f.inspectedAfter(txn):
		return f.inspectFirst(ctx, txn)
	default:
		f.refreshAfter(txn, t, labelRenamed)
	}
	return nil
}
