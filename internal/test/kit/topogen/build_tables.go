package topogen

import (
	"github.com/weirstream/weir/internal/test/kit/model/batch"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/window"
)

// table builds a node whose output is a table.
func (b *builder) table(n node) table {
	switch n.Op {
	case batch.Table:
		t, opts := b.source(n)
		return b.top.Table(t, opts...)
	case batch.ToTable:
		return b.streams[n.In[0]].ToTable(n.name, n.ttl()...)
	case batch.Aggregate:
		g := b.grouped(n, 0)
		if len(n.In) > 1 {
			return g.Cogroup(n.Add).With(b.grouped(n, 1), n.Add).Aggregate(n.name, zero, n.ttl()...)
		}
		return tableAggregate(n, g)
	case batch.ByWindow:
		t, _ := b.windows(n)
		var opts []stream.RowsOption
		if n.is(4, 5) {
			opts = append(opts, stream.KeepRows(n.name+"-rows", millis(10)))
		}
		byKey := func(r stream.Record[window.Key[string], int64]) string { return r.Key.Key }
		return stream.ByWindow(t, opts...).GroupByRecord(n.name+"-by-key", byKey, b.resized...).Reduce(n.name+"-sums", add, subtract)
	case batch.TableJoin, batch.JoinForeign:
		return joinTables(n, b.firstTable(n), b.tables[n.In[1]])
	case batch.GroupTable:
		return b.groupTable(n, b.firstTable(n))
	case batch.Top:
		return b.rank(n, b.firstTable(n))
	}
	switch t, byRecord := b.tables[n.In[0]], n.is(1, 2); {
	case n.Op == batch.TableFilter && byRecord:
		return t.FilterRecord(onRecord(batch.Keeps))
	case n.Op == batch.TableFilter:
		return t.Filter(batch.Keeps)
	case byRecord:
		return t.MapRecord(onRecord(batch.Mapped))
	default:
		return t.Map(batch.Mapped)
	}
}

func (b *builder) firstTable(n node) table {
	if n.B == mappedInput {
		return b.tables[n.In[0]].Map(batch.Mapped)
	}
	return b.tables[n.In[0]]
}

func subtract(a, b int64) int64 { return a - b }

func joinTables(n node, left, right table) table {
	isLeft, byRecord := n.keeps(batch.KeepLeft), n.is(1, 2)
	switch {
	case n.Op == batch.TableJoin && n.keeps(batch.KeepRight):
		return left.OuterJoin(right, batch.Pair)
	case n.Op == batch.TableJoin && isLeft:
		return left.LeftJoin(right, leftOuter)
	case n.Op == batch.TableJoin:
		return left.Join(right, inner)
	case isLeft && byRecord:
		return left.LeftJoinForeignRecord(n.name, right, onRecord(keyOf(n)), func(r record, row *int64) int64 { return leftOuter(r.Value, row) })
	case isLeft:
		return left.LeftJoinForeign(n.name, right, keyOf(n), leftOuter)
	case byRecord:
		return left.JoinForeignRecord(n.name, right, onRecord(keyOf(n)), func(r record, row int64) int64 { return inner(r.Value, row) })
	}
	return left.JoinForeign(n.name, right, keyOf(n), inner)
}

func (b *builder) groupTable(n node, t table) table {
	var g stream.GroupedTable[string, int64]
	if n.is(4, 5) {
		g = t.GroupByRecord(n.name+"-by", onRecord(keyOf(n)), b.resized...)
	} else {
		g = t.GroupBy(n.name+"-by", keyOf(n), b.resized...)
	}
	switch {
	case n.Counts():
		return g.Count(n.name)
	case n.is(0, 3):
		return g.Reduce(n.name, add, subtract)
	case n.is(1, 3):
		return g.Summarize(n.name, builtInSum)
	}
	return g.Aggregate(n.name, zero, add, subtract)
}

func (b *builder) rank(n node, t table) table {
	g, count := t.GroupBy(n.name+"-by", keyOf(n), b.resized...), n.Variant/2+1
	if n.Variant%2 == 1 {
		return stream.Bottom(g, n.name, count, batch.ID, stream.Identity).Map(batch.Folded)
	}
	return stream.Top(g, n.name, count, batch.ID, stream.Identity).Map(batch.Folded)
}

func changes(n node, t table) records {
	s := stream.Changes(t)
	if n.Variant == 0 {
		return s.Map(func(c stream.Change[int64]) int64 { return batch.Pair(c.Old, c.New) })
	}
	return s.DeleteWhen(func(c stream.Change[int64]) bool { return c.New == nil }).Map(func(c stream.Change[int64]) int64 { return *c.New })
}
