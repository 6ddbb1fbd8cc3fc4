package eventstore

import (
	"context"
	"errors"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgtype"

	"github.com/weirstream/weir/postgres/internal/dbaccess"
	"github.com/weirstream/weir/postgres/outbox"
	"github.com/weirstream/weir/stream"
)

// Schema is the SQL that creates the event store's tables if they do not exist, for use in a migration together with
// [outbox.Schema]. A [Store] creates missing tables itself, unless its DB has the option [postgres.WithoutDDL].
const Schema = createEvents + createAggregates + createCommands + createSnapshots + createProjections

// idColumns identify an aggregate. The C collation makes the indexes independent of the operating system's locales.
const idColumns = `
	aggregate      text COLLATE "C" NOT NULL,
	tenant         text COLLATE "C" NOT NULL,
	key            text COLLATE "C" NOT NULL,`

const createEvents = `
CREATE TABLE IF NOT EXISTS weir_events (` + idColumns + `
	version        bigint NOT NULL, -- 1, 2, 3, ... within the aggregate
	id             uuid NOT NULL,
	type           text NOT NULL,
	schema_version integer NOT NULL,
	payload        bytea NOT NULL,
	correlation    text NOT NULL,
	causation      text NOT NULL,   -- the command's ID
	recorded_at    timestamptz NOT NULL,
	PRIMARY KEY (aggregate, tenant, key, version)
);` + createTrigger

// timeIndex serves catchUp. It is created with a new table, and only an Ordered projection requires it. It is not part of Schema, which a
// migration may run on a large table, where building it would block commands.
const timeIndex = "weir_events_by_time ON weir_events (aggregate, recorded_at);"

const createTrigger = `
DO $do$ BEGIN
	IF NOT EXISTS (SELECT FROM pg_trigger WHERE tgrelid = 'weir_events'::regclass AND tgname = 'weir_events_immutable') THEN
		CREATE OR REPLACE FUNCTION weir_events_immutable() RETURNS trigger LANGUAGE plpgsql AS $f$ BEGIN
			RAISE 'events are immutable: % on weir_events is not allowed', TG_OP
				USING ERRCODE = 'restrict_violation', HINT = 'Append a correcting event instead.';
		END $f$;
		CREATE TRIGGER weir_events_immutable BEFORE UPDATE OR DELETE OR TRUNCATE ON weir_events
			FOR EACH STATEMENT EXECUTE FUNCTION weir_events_immutable();
		ALTER TABLE weir_events ENABLE ALWAYS TRIGGER weir_events_immutable;
	END IF;
END $do$;`

const createAggregates = `
CREATE TABLE IF NOT EXISTS weir_aggregates (` + idColumns + `
	version        bigint NOT NULL, -- of the last event; writers lock this row
	recorded_at    timestamptz NOT NULL,
	PRIMARY KEY (aggregate, tenant, key)
) WITH (fillfactor = 80);`

const createCommands = `
CREATE TABLE IF NOT EXISTS weir_commands (` + idColumns + `
	source         text COLLATE "C" NOT NULL,
	id             text COLLATE "C" NOT NULL,
	version        bigint NOT NULL, -- of the aggregate after the command
	recorded_at    timestamptz NOT NULL,
	PRIMARY KEY (aggregate, tenant, key, source, id)
);`

const createSnapshots = `
CREATE TABLE IF NOT EXISTS weir_snapshots (` + idColumns + `
	version        bigint NOT NULL,
	format         text NOT NULL,
	state          bytea NOT NULL,
	recorded_at    timestamptz NOT NULL, -- of the event with this version
	PRIMARY KEY (aggregate, tenant, key)
);`

const createProjections = `
CREATE TABLE IF NOT EXISTS weir_projections (
	projection     text COLLATE "C" NOT NULL,` + idColumns + `
	version        bigint NOT NULL, -- of the last event applied
	PRIMARY KEY (projection, aggregate, tenant, key)
) WITH (fillfactor = 80);`

type columns = map[string]uint32

// table describes a table that has the ID columns, a version and the given further columns and key columns.
func table(name, create string, more columns, key []string, privileges []string) dbaccess.Table {
	more["aggregate"], more["tenant"], more["key"], more["version"] = pgtype.TextOID, pgtype.TextOID, pgtype.TextOID, pgtype.Int8OID
	return dbaccess.Table{
		Name: name, Create: create, Columns: more, Key: append([]string{"aggregate", "tenant", "key"}, key...), Privileges: privileges,
	}
}

func eventsTable(privileges ...string) dbaccess.Table {
	return table("weir_events", createEvents+"\nCREATE INDEX IF NOT EXISTS "+timeIndex, columns{
		"id": pgtype.UUIDOID, "type": pgtype.TextOID, "schema_version": pgtype.Int4OID, "payload": pgtype.ByteaOID,
		"correlation": pgtype.TextOID, "causation": pgtype.TextOID, "recorded_at": pgtype.TimestamptzOID,
	}, []string{"version"}, privileges)
}

func aggregatesTable(privileges ...string) dbaccess.Table {
	return table("weir_aggregates", createAggregates, columns{"recorded_at": pgtype.TimestamptzOID}, nil, privileges)
}

func commandsTable(privileges ...string) dbaccess.Table {
	return table("weir_commands", createCommands,
		columns{"source": pgtype.TextOID, "id": pgtype.TextOID, "recorded_at": pgtype.TimestamptzOID}, []string{"source", "id"}, privileges)
}

func snapshotsTable(privileges ...string) dbaccess.Table {
	return table("weir_snapshots", createSnapshots,
		columns{"format": pgtype.TextOID, "state": pgtype.ByteaOID, "recorded_at": pgtype.TimestamptzOID}, nil, privileges)
}

func projectionsTable(privileges ...string) dbaccess.Table {
	return table("weir_projections", createProjections, columns{"projection": pgtype.TextOID}, []string{"projection"}, privileges)
}

// A role is a use of the store. Each is checked separately, so that a database user needs only the privileges of its roles.
type role int

const (
	writer role = iota
	reader
	historyReader
	projector
	orderedProjector
	rebuilder
	awaiter
	roleCount
)

func (r role) tables(snapshots bool, clock *eventClock) (tables []dbaccess.Table) {
	readWrite := []string{"SELECT", "INSERT", "UPDATE"}
	switch r {
	case writer:
		events := eventsTable("SELECT", "INSERT")
		events.Check = func(ctx context.Context, conn *pgx.Conn) error {
			if err := checkImmutable(ctx, conn); err != nil {
				return err
			}
			return clock.findIndex(ctx, conn)
		}
		tables = []dbaccess.Table{
			events, aggregatesTable(readWrite...), commandsTable("SELECT", "INSERT"),
			{Name: "weir_outbox", Create: outbox.Schema, Privileges: []string{"INSERT"}},
			{Name: "weir_relays", Create: outbox.Schema, Privileges: []string{"SELECT"}},
		}
		if snapshots {
			tables = append(tables, snapshotsTable(readWrite...))
		}
	case reader:
		tables = []dbaccess.Table{eventsTable("SELECT")}
		if snapshots {
			tables = append(tables, snapshotsTable("SELECT"))
		}
	case historyReader:
		tables = []dbaccess.Table{eventsTable("SELECT")}
	case projector:
		tables = []dbaccess.Table{eventsTable("SELECT"), projectionsTable(readWrite...)}
	case orderedProjector:
		events := eventsTable("SELECT")
		events.Check = checkTimeIndex
		tables = []dbaccess.Table{events, projectionsTable(readWrite...)}
	case rebuilder:
		tables = append(projector.tables(false, clock), aggregatesTable("SELECT"))
	case awaiter:
		tables = []dbaccess.Table{projectionsTable("SELECT")}
	}
	return tables
}

func checkImmutable(ctx context.Context, conn *pgx.Conn) error {
	var enabled bool
	err := conn.QueryRow(ctx, `SELECT tgenabled IN ('O', 'A') FROM pg_trigger
		WHERE tgrelid = 'weir_events'::regclass AND tgname = 'weir_events_immutable'`, unprepared).Scan(&enabled)
	switch {
	case errors.Is(err, pgx.ErrNoRows):
		return stream.Permanent(errors.New("table weir_events lacks the trigger that keeps events immutable; its owner can run:" +
			createTrigger))
	case err == nil && !enabled:
		return stream.Permanent(errors.New("the trigger that keeps events immutable is disabled; the table's owner can run:\n" +
			"ALTER TABLE weir_events ENABLE ALWAYS TRIGGER weir_events_immutable;"))
	}
	return err
}

func hasTimeIndex(ctx context.Context, conn *pgx.Conn) (found bool, err error) {
	err = conn.QueryRow(ctx, `SELECT EXISTS (SELECT FROM pg_index WHERE indrelid = 'weir_events'::regclass AND indisvalid
		AND indpred IS NULL AND pg_get_indexdef(indexrelid, 1, true) = 'aggregate' AND pg_get_indexdef(indexrelid, 2, true) = 'recorded_at')`,
		unprepared).Scan(&found)
	return found, err
}

func checkTimeIndex(ctx context.Context, conn *pgx.Conn) error {
	found, err := hasTimeIndex(ctx, conn)
	if err == nil && !found {
		return stream.Permanent(errors.New("table weir_events has no valid index on (aggregate, recorded_at), which an Ordered projection " +
			"needs; the table's owner can run this while commands continue:\nCREATE INDEX CONCURRENTLY " + timeIndex))
	}
	return err
}
