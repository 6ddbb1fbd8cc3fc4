package operator

import (
	"cmp"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"sync"
	"sync/atomic"

	"github.com/weirstream/weir/streamsql/internal/plan"
	"github.com/weirstream/weir/streamsql/internal/value"
)

// TableWarnings logs valid records and schemas that suggest a mistake in the declaration of their table, once for each mistake.
type TableWarnings struct {
	table           *plan.Table
	log             atomic.Pointer[slog.Logger]
	unmatched, keys sync.Once
	times, absent   []sync.Once // by column
	differences     sync.Map    // has the messages of MayDiffer as keys
}

func newTableWarnings(t *plan.Table) *TableWarnings {
	return &TableWarnings{table: t, times: make([]sync.Once, len(t.Columns)), absent: make([]sync.Once, len(t.Columns))}
}

// SetLog replaces the default logger by that of the app.
func (w *TableWarnings) SetLog(log *slog.Logger) { w.log.Store(log) }

func (w *TableWarnings) warn(message string, args ...any) {
	t, log := w.table, cmp.Or(w.log.Load(), slog.Default())
	log.With("table", t.Owner.Name, "at", fmt.Sprintf("%s:%d", t.At.File, t.At.Line)).Warn(message, args...)
}

// NoFieldMatches implements value.Observer.
func (w *TableWarnings) NoFieldMatches() {
	w.unmatched.Do(func() {
		w.warn("no field of a record matches a column, so all are NULL; check their names, add envelope = 'debezium' if the records are " +
			"change events, or, if the row is nested in a field, declare that field as jsonb and the columns with GENERATED ALWAYS AS " +
			"(field->>'name')")
	})
}

// NotInSchema implements format.Observer.
func (w *TableWarnings) NotInSchema(column int, fields []string) {
	w.absent[column].Do(func() {
		w.warn("the topic's latest schema has no field for a column, so it is NULL in such records; give the column the name of its "+
			"field, and rename it in a view", "column", w.table.Columns[column].Name, "fields", fmt.Sprintf("%.500s", strings.Join(fields, ", ")))
	})
}

// UnlikelyTime implements value.Observer.
func (w *TableWarnings) UnlikelyTime(column int, v value.Value) {
	w.times[column].Do(func() {
		w.warn("an integer timestamp is outside the years 1971 to 9999 when read as milliseconds; for another unit, "+
			"declare the field as bigint and the time with GENERATED ALWAYS AS (to_timestamp(seconds))",
			"column", w.table.Columns[column].Name, "value", v.String())
	})
}

// MayDiffer warns that a result can differ from that of the table's database.
func (w *TableWarnings) MayDiffer(message string) {
	if _, isRepeated := w.differences.LoadOrStore(message, true); !isRepeated {
		w.warn("a result can differ from that of the source database", "cause", message)
	}
}

// CheckUpdate warns if the two rows of one Kafka key differ in their primary key.
func (w *TableWarnings) CheckUpdate(c Change) {
	differs := func(column int) bool { return value.Compare(c.Old[column], c.New[column]) != 0 }
	if c.Old == nil || c.New == nil || !slices.ContainsFunc(w.table.PrimaryKey, differs) {
		return
	}
	w.keys.Do(func() {
		w.warn("two records with the same Kafka key have different primary keys, so a row has replaced an unrelated one; "+
			"key the topic by the primary key, or remove PRIMARY KEY and select the latest rows with DISTINCT ON",
			"old", w.table.KeyOf(c.Old), "new", w.table.KeyOf(c.New))
	})
}
