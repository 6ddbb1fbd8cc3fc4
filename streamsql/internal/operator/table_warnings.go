package operator

import (
	"cmp"
	"fmt"
	"log/slog"
	"strings"
	"sync"
	"sync/atomic"

	"github.com/weirstream/weir/streamsql/internal/plan"
)

// TableWarnings logs schemas that suggest a mistake in the declaration of their table, once for each mistake.
type TableWarnings struct {
	table  *plan.Table
	log    atomic.Pointer[slog.Logger]
	absent []sync.Once // by column
}

func newTableWarnings(t *plan.Table) *TableWarnings {
	return &TableWarnings{table: t, absent: make([]sync.Once, len(t.Columns))}
}

// SetLog replaces the default logger by that of the app.
func (w *TableWarnings) SetLog(log *slog.Logger) { w.log.Store(log) }

func (w *TableWarnings) warn(message string, args ...any) {
	t, log := w.table, cmp.Or(w.log.Load(), slog.Default())
	log.With("table", t.Owner.Name, "at", fmt.Sprintf("%s:%d", t.At.File, t.At.Line)).Warn(message, args...)
}

// NotInSchema implements format.Observer.
func (w *TableWarnings) NotInSchema(column int, fields []string) {
	w.absent[column].Do(func() {
		w.warn("the topic's latest schema has no field for a column, so it is NULL in such records; give the column the name of its "+
			"field, and rename it in a view", "column", w.table.Columns[column].Name, "fields", fmt.Sprintf("%.500s", strings.Join(fields, ", ")))
	})
}
