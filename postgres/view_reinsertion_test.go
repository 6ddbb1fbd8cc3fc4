package postgres

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/weirstream/weir/internal/data/tablehooks"
	"github.com/weirstream/weir/postgres/internal/pgtest"
)

// newSeatsView returns the sink of a view with the key k, whose table has another unique column and some of its own.
func newSeatsView(t *testing.T, more string) *watchedView {
	pool := pgtest.Shared(t).Pool(t, `CREATE TABLE v (n int GENERATED ALWAYS AS IDENTITY, k text PRIMARY KEY,
		seat text CONSTRAINT seats UNIQUE, label text GENERATED ALWAYS AS (k || seat) STORED);`+more)
	columns := []tablehooks.Column{{Name: "seat", Type: "text"}, {Name: "k", Type: "text"}}
	table := tablehooks.Table{Schema: "public", Name: "v", Columns: columns, Key: []string{"k"}, HoldsTable: true}
	v := &watchedView{viewSink: newViewSink(New(pool), table), t: t, pool: pool}
	v.start(false)
	v.claim = v.claimOf("id", 0)
	v.apply(seated("a", "1"), seated("b", "2"), seated("c", "3"))
	return v
}

func seated(key, seat string) viewRecord { return viewRecord{Value: tablehooks.Row{seat, key}} }

func (v *watchedView) query(sql string) (text string) {
	require.NoError(v.t, v.pool.QueryRow(v.t.Context(), sql).Scan(&text))
	return text
}

func TestRowsOfAViewCanExchangeUniqueValues(t *testing.T) {
	const labels, numbers = "SELECT string_agg(label, ' ' ORDER BY k) FROM v", "SELECT string_agg(k || n, ' ' ORDER BY k) FROM v WHERE k < 'c'"
	v := newSeatsView(t, "")
	v.apply(seated("d", "3"), seated("a", "2"), seated("b", "1"), viewRecord{Value: tablehooks.Row{nil, "c"}, Deleted: true})
	require.Equal(t, "a2 b1 d3", v.query(labels))

	err := v.Apply(t.Context(), v.claim, []viewRecord{seated("a", "1"), seated("b", "3")}, v.next+1)
	require.True(t, isConflict(err), "a real duplicate is still rejected: %v", err)
	require.Equal(t, "a2 b1 d3", v.query(labels))

	v.backfill("next", seated("a", "1"), seated("b", "3"), seated("e", "2"))
	require.Equal(t, "a1 b3 e2", v.query(labels))
	require.Equal(t, "a1 b2", v.query(numbers), "the table's own columns keep their values")
}

func TestExchangeInAReferencedTableNeedsADeferredConstraint(t *testing.T) {
	v := newSeatsView(t, "CREATE TABLE notes (k text REFERENCES v ON DELETE CASCADE)")
	v.query("INSERT INTO notes VALUES ('a') RETURNING k")
	exchange := []viewRecord{seated("a", "2"), seated("b", "1")}
	require.True(t, isConflict(v.Apply(t.Context(), v.claim, exchange, v.next+1)))
	_, err := v.pool.Exec(t.Context(), "ALTER TABLE v DROP CONSTRAINT seats, ADD UNIQUE (seat) DEFERRABLE INITIALLY DEFERRED")
	require.NoError(t, err)
	v.apply(exchange...)
	require.Equal(t, "a2", v.query("SELECT label FROM v JOIN notes USING (k)"))
}
