package store

import (
	"math"
	"strings"

	"github.com/RaduBerinde/btreemap"
)

// GlobalView returns the query view of a topic's global table, or nil if the table is not open.
func (d *DB) GlobalView(topic string) *View { return d.View(globalName(topic), 0) }

// Show makes the global table available to interactive queries. e holds the source topic offsets that the table has
// read up to, which [View.Reached] then reports, indexed by partition.
func (g *Global) Show(e Extent) {
	v := &g.part.view
	m := &viewSnapshot{watermark: math.MinInt64, layout: globalRows{}, rows: btreemap.New[string, []byte](viewDegree, strings.Compare)}
	for p, next := range e.Next {
		for int(p) >= len(m.offsets) {
			m.offsets = append(m.offsets, 0)
		}
		m.offsets[p] = next
	}
	if v.current.Swap(m) == nil {
		v.notify(nil)
	}
}

// globalRows is the Layout of a global table: raw record values by key.
type globalRows struct{ plainRows }

func (globalRows) decode(r *Selected, row []byte) error {
	r.Value, r.Time = append([]byte{}, row...), NoTime
	return nil
}
