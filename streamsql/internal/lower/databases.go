package lower

import (
	"maps"
	"slices"

	"github.com/weirstream/weir/internal/data/tablehooks"
	"github.com/weirstream/weir/serde"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/streamsql/internal/database"
	"github.com/weirstream/weir/streamsql/internal/operator"
	"github.com/weirstream/weir/streamsql/internal/plan"
)

// connectDatabases adds the sinks of views, and a capture for each database with tables. A table that no view reads is captured too, so
// that its topic stays complete.
func (j *Job) connectDatabases(p *plan.Job) {
	views, tables := map[string]*plan.View{}, map[string][]*plan.Table{}
	for _, v := range p.Views {
		if v.Target.IsSet() {
			views[v.Target.SinkName()] = v
		}
	}
	var pools map[string]*database.Pool
	for _, name := range slices.Sorted(maps.Keys(views)) {
		v := views[name]
		pool := memoized(&pools, v.Target.Database, func() *database.Pool { return database.NewPool(v.Target.Database) })
		rows := j.Stream(v)
		j.locate(v.At)
		if p.Disconnected {
			rows.To(stream.NewTopic[string, operator.JSON](name, serde.String, encodedSerde{columnShape: shapeOf(v)}))
		} else {
			rows.OnError(policyOf(&v.Owner)).Into(name, database.NewSink(pool, v, p.Serial))
		}
		if !v.HasStores { // otherwise the sink is filled with them
			j.declareBackfill(&v.Owner, name)
		}
	}
	for _, t := range p.Captured {
		tables[t.Captured.Database] = append(tables[t.Captured.Database], t)
	}
	for _, name := range slices.Sorted(maps.Keys(tables)) {
		capture := database.NewCapture(name, tables[name], p.Declarations)
		if p.Serial {
			capture = database.WithTransactionMarks(capture)
		}
		tablehooks.AddCapture(j.top, capture)
	}
}
