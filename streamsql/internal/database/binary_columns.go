package database

import (
	"context"
	"encoding/base64"
	"fmt"
	"sync"

	"github.com/weirstream/weir/streamsql/internal/plan"
	"github.com/weirstream/weir/streamsql/internal/value"
)

// binaryColumns finds the columns of a view that pass bytea of a source on to bytea of its table. The capture writes those values in
// Base64, which the table would store as it is.
type binaryColumns struct {
	view *plan.View

	mu      sync.Mutex
	columns []bool // nil until the catalogs have been read
}

func (b *binaryColumns) get(ctx context.Context) ([]bool, error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.columns != nil {
		return b.columns, nil
	}
	tables := map[plan.DatabaseTable]sourceTable{}
	isBytea := func(name plan.DatabaseTable, c value.Column) (_ bool, err error) {
		if _, ok := tables[name]; !ok {
			tables[name], err = describeTable(ctx, name)
		}
		return tables[name].column(c).Type == bytea, err
	}
	columns := make([]bool, len(b.view.Columns))
	for i, origins := range b.view.Origins {
		if len(origins) == 0 || b.view.Columns[i].Type.Kind != value.Text {
			continue
		}
		var err error
		columns[i], err = isBytea(b.view.Target, b.view.Columns[i])
		for _, o := range origins {
			if columns[i] && err == nil {
				columns[i], err = isBytea(o.Table.Captured, o.Table.Columns[o.Column])
			}
		}
		if err != nil {
			return nil, err
		}
	}
	b.columns = columns
	return columns, nil
}

// byteaLiteral converts a captured value to the database's text form. Any other text is a constant of the query, and has that form.
func byteaLiteral(text string) string {
	data, err := base64.StdEncoding.DecodeString(text)
	if err != nil {
		return text
	}
	return fmt.Sprintf(`\x%x`, data)
}
