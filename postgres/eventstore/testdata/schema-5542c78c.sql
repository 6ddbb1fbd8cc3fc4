-- eventstore.Schema of release 5542c78c.
CREATE TABLE IF NOT EXISTS weir_events (
	aggregate      text COLLATE "C" NOT NULL,
	tenant         text COLLATE "C" NOT NULL,
	key            text COLLATE "C" NOT NULL,
	version        bigint NOT NULL, -- 1, 2, 3, ... within the aggregate
	id             uuid NOT NULL,
	type           text NOT NULL,
	schema_version integer NOT NULL,
	payload        bytea NOT NULL,
	correlation    text NOT NULL,
	causation      text NOT NULL,   -- the command's ID
	recorded_at    timestamptz NOT NULL,
	PRIMARY KEY (aggregate, tenant, key, version)
);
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
END $do$;
CREATE TABLE IF NOT EXISTS weir_aggregates (
	aggregate      text COLLATE "C" NOT NULL,
	tenant         text COLLATE "C" NOT NULL,
	key            text COLLATE "C" NOT NULL,
	version        bigint NOT NULL, -- of the last event; writers lock this row
	recorded_at    timestamptz NOT NULL,
	PRIMARY KEY (aggregate, tenant, key)
) WITH (fillfactor = 80);
CREATE TABLE IF NOT EXISTS weir_commands (
	aggregate      text COLLATE "C" NOT NULL,
	tenant         text COLLATE "C" NOT NULL,
	key            text COLLATE "C" NOT NULL,
	source         text COLLATE "C" NOT NULL,
	id             text COLLATE "C" NOT NULL,
	version        bigint NOT NULL, -- of the aggregate after the command
	recorded_at    timestamptz NOT NULL,
	PRIMARY KEY (aggregate, tenant, key, source, id)
);
CREATE TABLE IF NOT EXISTS weir_snapshots (
	aggregate      text COLLATE "C" NOT NULL,
	tenant         text COLLATE "C" NOT NULL,
	key            text COLLATE "C" NOT NULL,
	version        bigint NOT NULL,
	format         text NOT NULL,
	state          bytea NOT NULL,
	recorded_at    timestamptz NOT NULL, -- of the event with this version
	PRIMARY KEY (aggregate, tenant, key)
);
CREATE TABLE IF NOT EXISTS weir_projections (
	projection     text COLLATE "C" NOT NULL,
	aggregate      text COLLATE "C" NOT NULL,
	tenant         text COLLATE "C" NOT NULL,
	key            text COLLATE "C" NOT NULL,
	version        bigint NOT NULL, -- of the last event applied
	PRIMARY KEY (projection, aggregate, tenant, key)
) WITH (fillfactor = 80);
