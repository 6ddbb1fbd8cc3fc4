package cdc

import (
	"fmt"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5/pgxpool"
	"github.com/stretchr/testify/require"

	"github.com/weirstream/weir/postgres/internal/pgtest"
)

// A remedyAction does what an error advises.
type remedyAction func(*pipeline)

func running(statements ...string) remedyAction { return func(p *pipeline) { p.exec(statements...) } }

func mapToNewTopic(p *pipeline) { p.topics["public.t"] = "new" }

// startOver drops the slot and the position, which a new Config.ID would not have.
func startOver(p *pipeline) {
	p.release()
	p.exec("SELECT pg_drop_replication_slot(slot_name) FROM pg_replication_slots WHERE slot_name = " + quoteLiteral(p.source.slot))
	p.position, p.records = nil, nil
	clear(p.order)
}

// expectWorking checks that the application can insert, update and delete in table t, and that the source captures that.
func (p *pipeline) expectWorking() {
	p.t.Helper()
	require.NoError(p.t, p.catchUp())
	require.Empty(p.t, p.problems)
	p.take()
	p.exec("INSERT INTO t (id, n) VALUES (77, 77)", "UPDATE t SET n = n WHERE id = 77", "DELETE FROM t WHERE id = 77")
	require.NoError(p.t, p.catchUp())
	var operations []string
	for _, line := range p.take() {
		operations = append(operations, strings.Fields(line)[1])
	}
	if len(p.query("SELECT 't' FROM pg_publication_tables WHERE pubname = 'pub' AND tablename LIKE 't%'")) > 0 {
		require.Equal(p.t, []string{"insert", "update", "delete"}, operations)
	}
}

func TestRemediesForOneTable(t *testing.T) {
	const (
		keyless  = "CREATE TABLE t (id int NOT NULL, n int)"
		newTopic = "map the table to a new topic"
		removal  = "remove the table from the publication"
		listed   = "ALTER PUBLICATION pub ADD TABLE t"

		keepingRows = "; ALTER PUBLICATION pub SET (publish = 'insert, update, delete')" // which rules out a repair
	)
	remove := running("ALTER PUBLICATION pub DROP TABLE t")
	for _, c := range []struct {
		before, cause, problem string // the cause follows while the source is stopped
		remedies               map[string]remedyAction
	}{
		{keyless, listed, "no primary key", map[string]remedyAction{
			"add one": running("ALTER TABLE t ADD PRIMARY KEY (id)"), removal: remove,
			"set REPLICA IDENTITY USING INDEX": running("CREATE UNIQUE INDEX u ON t (id); ALTER TABLE t REPLICA IDENTITY USING INDEX u"),
		}},
		{"CREATE TABLE t (id int PRIMARY KEY DEFERRABLE, n int)", listed, "is DEFERRABLE", map[string]remedyAction{
			"make it NOT DEFERRABLE": running("ALTER TABLE t DROP CONSTRAINT t_pkey, ADD PRIMARY KEY (id)"), removal: remove,
		}},
		{simpleTable, listed + " (n)", "lacks a key column", map[string]remedyAction{
			"publish it": running("ALTER PUBLICATION pub SET TABLE t, b"), removal: remove,
		}},
		{simpleTable + ";" + listed, "ALTER TABLE t DROP CONSTRAINT t_pkey, ADD PRIMARY KEY (n)", "has changed from",
			map[string]remedyAction{newTopic: mapToNewTopic}},
		{simpleTable + ";" + listed + keepingRows, "ALTER TABLE t ALTER id TYPE numeric(9, 2)", "the type or an enum label",
			map[string]remedyAction{newTopic: mapToNewTopic}},
		{"CREATE TABLE t (id int PRIMARY KEY, n int NOT NULL UNIQUE);" + listed + keepingRows,
			"ALTER TABLE t REPLICA IDENTITY USING INDEX t_n_key; INSERT INTO t VALUES (1, 1); ALTER TABLE t REPLICA IDENTITY DEFAULT",
			"was not identified by the key", map[string]remedyAction{newTopic: mapToNewTopic}},
		{"CREATE TABLE t (id int PRIMARY KEY, n int NOT NULL) PARTITION BY RANGE (id); CREATE TABLE t1 PARTITION OF t DEFAULT;" +
			"CREATE UNIQUE INDEX u ON t1 (n); ALTER TABLE t1 REPLICA IDENTITY USING INDEX u;" +
			"ALTER PUBLICATION pub SET (publish_via_partition_root);" + listed + keepingRows,
			"INSERT INTO t VALUES (1, 1); DELETE FROM t", "lacks the key column", map[string]remedyAction{
				"give all partitions the table's replica identity": func(p *pipeline) {
					p.exec("ALTER TABLE t1 REPLICA IDENTITY DEFAULT")
					mapToNewTopic(p)
				},
			}},
	} {
		for advice, apply := range c.remedies {
			t.Run(c.problem+": "+advice, func(t *testing.T) {
				p := captureTables(t, "CREATE TABLE b (id int PRIMARY KEY)", "CREATE PUBLICATION pub FOR TABLE b", c.before)
				p.expect()
				p.crash()
				p.exec(c.cause)
				p.expectProblem(c.problem, advice)
				apply(p)
				p.expectWorking()
				startOver(p) // the server has a limited number of slots
			})
		}
	}
}

func TestRemediesForThePositionLimit(t *testing.T) {
	for advice, apply := range map[string]remedyAction{
		"ignore the tables":   func(p *pipeline) { p.topics["public.old"] = "" },
		"another publication": running("ALTER PUBLICATION pub DROP TABLE old"),
	} {
		t.Run(advice, func(t *testing.T) {
			p := captureTables(t, "CREATE TABLE old (id int PRIMARY KEY)", "CREATE TABLE b (id int PRIMARY KEY)", simpleTable,
				"CREATE PUBLICATION pub FOR TABLE old, b")
			p.expect()
			p.source.tablesBytes = len(p.source.session.pos.encodedTables) + 50
			p.exec("ALTER PUBLICATION pub ADD TABLE t", "INSERT INTO t VALUES (1, 1)", "INSERT INTO b VALUES (1)")
			p.expectProblem("table public.t waits", advice)
			p.expect(`b insert 1 {"id":1}`)
			apply(p)
			p.expect(`t snapshot 1 {"id":1,"n":1}`)
			p.expectWorking()
			startOver(p)
		})
	}
}

func TestRemediesForTheOutbox(t *testing.T) {
	p := captureOutbox(t, pgtest.SharedLogical(t))
	role := p.connectAsReader()
	p.writeKeys("a")
	_, statement, _ := strings.Cut(p.step().Error(), "the owner of weir_outbox can run: ")
	p.exec(statement)
	p.expectStop("needs SELECT and DELETE on weir_outbox")
	p.exec("GRANT SELECT, DELETE ON weir_outbox TO "+role, "GRANT ALL ON weir_relays TO "+role)
	p.expectKeys("a")

	p.crash()
	p.exec("ALTER TABLE weir_outbox ENABLE ROW LEVEL SECURITY")
	p.writeKeys("b")
	p.expectStop("BYPASSRLS")
	p.exec("ALTER ROLE " + role + " BYPASSRLS")
	p.expectKeys("b")

	p.crash()
	alter := "ALTER PUBLICATION " + p.source.publication
	p.exec(alter + " SET TABLE weir_outbox WHERE (topic = 'none')")
	p.writeKeys("c")
	p.expectStop("alter it to match")
	p.exec(alter + " SET TABLE weir_outbox")
	p.expectKeys("c")

	p.crash()
	p.writeKeys("d")
	p.exec("ALTER TABLE weir_outbox RENAME topic TO other", `INSERT INTO weir_outbox OVERRIDING USER VALUE SELECT seq, id, tenant, aggregate,
		'e', version, type, other, payload, header_keys, header_values, correlation, causation FROM weir_outbox`,
		"ALTER TABLE weir_outbox RENAME other TO topic")
	p.expectStop("did not have the columns", "start with a new Config.ID")
	require.Len(t, p.take(), 1)
	startOver(p)
	p.expectKeys("e")

	p.crash()
	corrupt, err := decodePosition(p.position, &p.source.options)
	require.NoError(t, err)
	corrupt.Outbox.Seqs = []byte{0x80}
	p.position, _ = corrupt.encode()
	p.writeKeys("f")
	p.expectStop("corrupt list of events", "start with a new Config.ID")
	startOver(p)
	p.expectKeys("f")
	startOver(p)
}

func TestRemediesForAMissingPublication(t *testing.T) {
	p := captureTables(t, simpleTable, publishT)
	p.expect()
	p.crash()
	p.exec("ALTER PUBLICATION pub RENAME TO other")
	p.expectStop("rename it back")
	p.exec("ALTER PUBLICATION other RENAME TO pub")
	p.expectWorking()

	p.crash()
	p.exec("DROP PUBLICATION pub")
	p.expectStop("create it again")
	p.exec(publishT)
	p.expectWorking()

	p.crash()
	p.exec("DROP PUBLICATION pub", "INSERT INTO t VALUES (1, 1)")
	p.expectStop("create it again", "start with a new Config.ID")
	p.exec(publishT)
	startOver(p)
	p.expect(`t snapshot 1 {"id":1,"n":1}`)
	p.expectWorking()
}

func TestRemediesForTheWrongSlotOrPosition(t *testing.T) {
	p := captureTables(t, simpleTable, publishT)
	own, physical := p.source.slot, p.source.slot+"_physical"
	p.exec("SELECT pg_create_physical_replication_slot(" + quoteLiteral(physical) + ")")
	p.source.slot = physical
	p.expectStop("choose another slot name")
	p.exec("SELECT pg_drop_replication_slot(" + quoteLiteral(physical) + ")")
	p.source.slot = own
	p.expectWorking()

	p.release()
	p.source.slot = own + "_next"
	p.expectStop("use that slot", "start over with a new Config.ID")
	p.source.slot = own
	p.expectWorking()

	p.release()
	tables, outbox := p.source, p.successor().use(Outbox(p.source.dsn, own))
	outbox.expectStop("give each source its own Config.ID and slot")
	outbox.position, outbox.source.slot, outbox.source.publication = nil, own+"_outbox", own+"_outbox"
	outbox.expect()
	startOver(outbox)
	p.use(tables).expectWorking()
}

func TestRemedyForTheWALLevel(t *testing.T) {
	server := pgtest.Start(t, "wal_level=replica", "max_wal_senders=4")
	p := captureTablesOn(t, server, simpleTable, publishT)
	p.expectStop("run ALTER SYSTEM SET wal_level = logical and restart")
	p.exec("ALTER SYSTEM SET wal_level = logical")
	require.NoError(t, server.Stop())
	require.NoError(t, server.Restart())
	p.pool.Reset()
	p.expectWorking()
}

func TestRemediesForTextThatIsNotUTF8(t *testing.T) {
	p := captureTables(t)
	name := p.source.slot + "_ascii"
	p.exec(fmt.Sprintf("CREATE DATABASE %s TEMPLATE template0 ENCODING SQL_ASCII LOCALE 'C'", name))
	p.source.dsn = pgtest.SharedLogical(t).URL(name)
	pool, err := pgxpool.New(t.Context(), p.source.dsn)
	require.NoError(t, err)
	defer pool.Close()
	p.pool = pool
	const invalid, corrected = `UPDATE t SET s = convert_from('\xff', 'SQL_ASCII')`, "UPDATE t SET s = 'ok'"
	p.exec("CREATE TABLE t (id int PRIMARY KEY, n int, s char(2)); INSERT INTO t VALUES (1)", invalid, publishT)
	p.expectStop("cannot be converted to UTF-8", "correct the value")
	p.exec(corrected)
	p.expectWorking()

	p.exec(invalid)
	p.expectStop("correct the value in its table, and then drop the slot")
	p.exec(corrected)
	startOver(p)
	p.expect(`t snapshot 1 {"id":1,"n":null,"s":"ok"}`)
	p.expectWorking()
}
