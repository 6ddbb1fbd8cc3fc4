package postgres

import (
	"fmt"
	"math/rand/v2"
	"testing"

	"github.com/jackc/pgx/v5/pgxpool"
	"github.com/stretchr/testify/require"

	"github.com/weirstream/weir/internal/test/kit/tier"
	"github.com/weirstream/weir/postgres/internal/pgtest"
	"github.com/weirstream/weir/stream"
)

type node struct {
	ID      string
	Parent  *string
	Code    int
	Version int64
}

type nodeRecord = stream.Record[string, node]

func toNode(r nodeRecord) node {
	r.Value.ID = r.Key
	return r.Value
}

const (
	nodesTable = "CREATE TABLE nodes (id numeric PRIMARY KEY, parent numeric, code int, version bigint, untouched int DEFAULT 0);"
	textNodes  = "ALTER TABLE nodes ALTER id TYPE text, ALTER parent TYPE text;"
	// The audit trail shows the order of changes and the rows that each trigger saw.
	auditTrail = `CREATE TABLE audit (n serial, entry text);
		CREATE FUNCTION audit() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN
			INSERT INTO audit (entry) VALUES (concat(TG_OP, OLD, NEW, (SELECT sum(code) FROM nodes)));
			RETURN coalesce(NEW, OLD); END $$;`
	auditAll = " INSERT OR UPDATE OR DELETE ON nodes FOR EACH "
)

var orderSchemas = map[string]string{
	"independent rows":  textNodes,
	"equal keys":        "", // 1 and 1.0
	"self cascade":      textNodes + "ALTER TABLE nodes ADD FOREIGN KEY (parent) REFERENCES nodes ON DELETE CASCADE",
	"self restrict":     textNodes + "ALTER TABLE nodes ADD FOREIGN KEY (parent) REFERENCES nodes",
	"second unique":     textNodes + "ALTER TABLE nodes ADD UNIQUE (code)",
	"deferrable unique": textNodes + "ALTER TABLE nodes ADD UNIQUE (code) DEFERRABLE",
	"exclusion":         textNodes + "ALTER TABLE nodes ADD EXCLUDE (code WITH =)",
	"before trigger":    textNodes + "CREATE TRIGGER a BEFORE" + auditAll + "ROW EXECUTE FUNCTION audit()",
	"after trigger":     textNodes + "CREATE TRIGGER a AFTER" + auditAll + "ROW EXECUTE FUNCTION audit()",
	"statement trigger": textNodes + "CREATE TRIGGER a AFTER" + auditAll + "STATEMENT EXECUTE FUNCTION audit()",
	"cascade through another table": textNodes + `CREATE TABLE links (id text PRIMARY KEY, node text REFERENCES nodes ON DELETE CASCADE);
		INSERT INTO nodes (id) VALUES ('0'), ('1'); INSERT INTO links VALUES ('0', '1'), ('1', '0'), ('2', NULL), ('3', NULL);
		ALTER TABLE nodes ADD FOREIGN KEY (parent) REFERENCES links ON DELETE CASCADE`,
	"trigger on a partition": `DROP TABLE nodes;
		CREATE TABLE nodes (id text PRIMARY KEY, parent text, code int, version bigint, untouched int DEFAULT 0) PARTITION BY LIST (id);
		CREATE TABLE rest PARTITION OF nodes DEFAULT;
		CREATE TRIGGER a AFTER INSERT OR UPDATE OR DELETE ON rest FOR EACH ROW EXECUTE FUNCTION audit()`,
}

// Batches leave the same rows, fire the same triggers and reject the same records as one statement per record.
func TestBatchesMatchSingleStatements(t *testing.T) {
	sunk, single := pgtest.Shared(t).Pool(t), pgtest.Shared(t).Pool(t)
	seeds := uint64(2)
	if tier.Thorough() {
		seeds = 40
	}
	for name, schema := range orderSchemas {
		for seed := range seeds {
			t.Run(fmt.Sprint(name, "/seed ", seed), func(t *testing.T) {
				for _, pool := range []*pgxpool.Pool{sunk, single} {
					execute(t, pool, "DROP SCHEMA public CASCADE; CREATE SCHEMA public;"+nodesTable+auditTrail+schema)
				}
				single.Reset() // discards prepared statements
				compareBatches(t, rand.New(rand.NewPCG(seed, uint64(len(schema)))), sunk, single, seed%2 == 1)
			})
		}
	}
}

func compareBatches(t *testing.T, random *rand.Rand, sunk, single *pgxpool.Pool, newer bool) {
	upsert := `INSERT INTO nodes VALUES ($1, $2, $3, $4)
		ON CONFLICT (id) DO UPDATE SET parent = EXCLUDED.parent, code = EXCLUDED.code, version = EXCLUDED.version`
	remove := "DELETE FROM nodes WHERE id = $1 AND $2::bigint IS NOT NULL"
	var opts []TableOption
	if newer {
		opts = append(opts, Newer("version"))
		upsert += " WHERE nodes.version IS NULL OR nodes.version < EXCLUDED.version"
		remove += " AND (version IS NULL OR version < $2)"
	}
	db := Upsert(New(sunk), "nodes", toNode, opts...)
	require.NoError(t, db.Check(t.Context()))
	for round := range int64(8) {
		records, deletes := make([]nodeRecord, 1+random.IntN(8)), random.IntN(3) > 0
		for i := range records {
			r := nodeRecord{Key: fmt.Sprint(random.IntN(5), pick(random, "", "", "", ".0")), Deleted: deletes && random.IntN(3) == 0}
			r.Value = node{Code: random.IntN(12), Version: 4*round + random.Int64N(8)}
			if random.IntN(2) == 0 {
				r.Value.Parent = pointerTo(fmt.Sprint(random.IntN(4)))
			}
			records[i] = r
		}
		for i, sinkErr := range applyIsolating(t, db, records) {
			var err error
			if n := toNode(records[i]); records[i].Deleted {
				_, err = single.Exec(t.Context(), remove, n.ID, n.Version)
			} else {
				_, err = single.Exec(t.Context(), upsert, n.ID, n.Parent, n.Code, n.Version)
			}
			require.Equal(t, err != nil, sinkErr != nil, "round %d, record %d: single statement: %v; sink: %v", round, i, err, sinkErr)
		}
		const contents = `SELECT concat((SELECT string_agg(concat(id::numeric::int, (parent, code, version, untouched)), ' ' ORDER BY id)
			FROM nodes), (SELECT string_agg(entry, ' ' ORDER BY n) FROM audit))`
		require.Equal(t, one[string](t, single, contents), one[string](t, sunk, contents), "round %d", round)
		for _, pool := range []*pgxpool.Pool{sunk, single} {
			execute(t, pool, "UPDATE nodes SET untouched = 1; TRUNCATE audit")
		}
	}
}

func TestRowWrittenAfterCascadingDeleteSurvives(t *testing.T) {
	pool := pgtest.Shared(t).Pool(t, nodesTable+orderSchemas["self cascade"], "INSERT INTO nodes VALUES ('1', NULL), ('2', '1'), ('3', '1')")
	write(t, Upsert(New(pool), "nodes", toNode),
		nodeRecord{Key: "1", Deleted: true}, nodeRecord{Key: "1"}, nodeRecord{Key: "2", Value: node{Parent: pointerTo("1")}})
	require.Equal(t, "1 2", one[string](t, pool, "SELECT string_agg(id, ' ' ORDER BY id) FROM nodes"))
}

// The sequential path is fenced and deduplicated like the others, and quotes names in its PL/pgSQL block.
func TestSequentialWritesAreExactlyOnce(t *testing.T) {
	const name = `"it's $$ \ %s"`
	pool := pgtest.Shared(t).Pool(t, "CREATE TABLE "+name+" (r text PRIMARY KEY, found bigint, changes text REFERENCES "+name+")")
	type row struct {
		R     string
		Found int64
	}
	db := Insert(New(pool), name, func(r record) row { return row{r.Key, r.Value} }, Once("x", toEvent))
	require.NoError(t, db.Check(t.Context()))
	old, err := db.Claim(t.Context(), stream.Log{Topic: "t", ID: "id"})
	require.NoError(t, err)
	write(t, db, record{Key: "a", Value: 1}, record{Key: "b", Value: 1})
	write(t, db, record{Key: "c", Value: 1}, record{Key: "d", Value: 2})
	require.ErrorIs(t, db.Apply(t.Context(), old, records{{Key: "e", Value: 3}}, 9), stream.ErrFenced)
	require.Equal(t, "a d", one[string](t, pool, "SELECT string_agg(r, ' ' ORDER BY r) FROM "+name))
	require.Equal(t, 2, one[int](t, pool, "SELECT count(*) FROM processed_events"))
}
