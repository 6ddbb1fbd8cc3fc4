package cdc

import (
	"context"
	"crypto/sha256"
	"fmt"
	"hash/crc32"
	"slices"
)

// Some statements change a table's rows without a trace in the log. An inspection finds them by comparing the catalog with the table's
// state. If the topic can only lack rows or values, the table is copied again. If it can have keys that the table lacks, that is a drift.

const (
	columnsChanged = "its columns have changed"
	tableRewritten = "it was rewritten"
)

// compareRows applies that rule to a table that has records.
func (f *tablesFeed) compareRows(ctx context.Context, t *table, state *tableState) {
	republished := f.compareMembership(t, state)
	parts := f.compareParts(ctx, t, state)
	reshaped := state.knowsDefinition() && state.Shape != t.shape()
	converted := parts.rewritten && state.knowsDefinition() && state.Altered != t.Altered
	// Converting a column creates its indexes again. No trace tells whether the statement had a USING clause.
	keyRetyped := state.KeyAltered != 0 && state.KeyAltered != t.key.altered() && state.KeyIndex != t.key.OID
	if parts.replaced && keyRetyped {
		f.noteDrift(t.topic, "a key column of table %s was rewritten, and may have other values", t.SQLName)
	}
	switch {
	case republished:
		f.refresh(t, "it was published again")
	case parts.rewritten && t.canBeUnlogged() && !t.Partitioned:
		f.refresh(t, tableRewritten)
	case f.published.isRelabeled(t, state.Labels):
		f.refresh(t, labelRenamed)
	case (converted || reshaped) && f.pos.Cursors[t.OID] != nil: // the order of the keys may differ
		f.refresh(t, columnsChanged)
	case converted, reshaped && !t.keepsValues(state, parts.moved):
		f.refresh(t, columnsChanged)
	case parts.rewritten && t.Partitioned:
		f.refresh(t, tableRewritten)
	case parts.attached:
		f.refresh(t, "a partition was attached")
	}
}

// refresh copies a table again, unless it has no key.
func (f *tablesFeed) refresh(t *table, cause string) {
	if t.isKeyless() {
		f.warnOnce(t.SQLName+cause, "a table has changed in a way that needs a new copy, but a table without a key is not copied again, "+
			"so its records in the topic stay as they were written",
			"table", t.SQLName, "cause", cause, "topic", t.topic)
		return
	}
	f.log.Warn("a table will be copied again", "table", t.SQLName, "cause", cause, "topic", t.topic)
	f.copyAgain(t.OID)
}

// refreshAfter is refresh for a cause in the log. It does nothing if a copy of the whole table will follow the transaction anyway.
func (f *tablesFeed) refreshAfter(txn *transaction, t *table, cause string) {
	if f.pos.followsLog(t.OID) && !f.willCopy(txn, t) {
		f.refresh(t, cause)
	}
}

func (f *tablesFeed) willCopy(txn *transaction, t *table) bool {
	return f.pos.Tables[t.OID].Copy == repeatCopy && f.pos.Cursors[t.OID] == nil && !f.snapshot.misses(t.OID, txn)
}

// compareMembership reports whether a table was published again.
func (f *tablesFeed) compareMembership(t *table, state *tableState) bool {
	relisted := state.Membership != t.Membership
	relinked := state.Attachment != t.Attachment && state.Attachment != t.attachmentWith(state.File)
	// If the file is unknown, a rewrite looks like a new link.
	wasAway := relinked && state.knowsDefinition() && state.Attachment != "" && t.Attachment != ""
	switch {
	case wasAway, state.Removed != 0:
		f.noteDrift(t.topic, tableWasAway, t.SQLName)
	case relisted && (f.published.deletes || state.isKeyless()):
		f.noteDrift(t.topic, "table %s was published again, and may have been outside of the publication for a while", t.SQLName)
	}
	return relisted || relinked || state.Removed != 0
}

// attachmentWith returns what t.Attachment would be if the table had another file.
func (t *table) attachmentWith(file uint32) string {
	if t.Attachment == "" {
		return ""
	}
	return fmt.Sprintf("%.4x", sha256.Sum256(fmt.Append(nil, file, t.Links)))
}

// canBeUnlogged reports whether PostgreSQL allows SET UNLOGGED for the table or its partitions.
func (t *table) canBeUnlogged() bool { return t.Partitioned || t.Attachment != "" }

// valueForm is keyColumn.form for any column.
func (c column) valueForm() string { return keyColumn{BaseType: c.Type, Modifier: c.Modifier}.form() }

// valueForms returns a hash of how the columns up to the attnum width are written.
func (t *table) valueForms(width int) uint32 {
	var text []byte
	for _, c := range t.Columns {
		if !c.excluded && c.Number <= width {
			text = fmt.Appendln(text, c.Number, c.Name, c.valueForm())
		}
	}
	return crc32.ChecksumIEEE(text)
}

// keepsValues reports whether the existing records are still right, provided that no column was converted. They may lack new
// columns that are NULL. moved says that the table has another file, which resets column.Filled.
func (t *table) keepsValues(state *tableState, moved bool) bool {
	isFilled := func(c column) bool { return c.Number > state.Width && (c.Filled || moved) && !c.excluded }
	return state.Width != 0 && state.Values == t.valueForms(state.Width) && !slices.ContainsFunc(t.Columns, isFilled)
}

// writesLike reports whether columns from the log give the values that the table's first columns give.
func (t *table) writesLike(logged []column) bool {
	isExcluded := func(c column) bool { return c.excluded }
	then, now := slices.DeleteFunc(slices.Clone(logged), isExcluded), slices.DeleteFunc(slices.Clone(t.Columns), isExcluded)
	return slices.EqualFunc(then, now[:min(len(then), len(now))], func(a, b column) bool {
		return a.Name == b.Name && a.valueForm() == b.valueForm()
	})
}
