package cdc

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestEnumLabelRenamedTogetherWithAnotherChange(t *testing.T) {
	p := captureTables(t, "CREATE TYPE mood AS ENUM ('ok')", "CREATE TABLE t (id int PRIMARY KEY, m mood)", "INSERT INTO t VALUES (1, 'ok')",
		"CREATE PUBLICATION pub FOR TABLE t")
	p.expect(`t snapshot 1 {"id":1,"m":"ok"}`)
	p.exec("ALTER TYPE mood RENAME VALUE 'ok' TO 'fine'; ALTER TABLE t ADD n int")
	p.expect(`t snapshot 1 {"id":1,"m":"fine","n":null}`)
}

func TestEnumLabelThatIsAddedUsedAndRenamedUnseen(t *testing.T) {
	p := captureTables(t, "CREATE TYPE status AS ENUM ('open')", "CREATE TABLE t (id int PRIMARY KEY, s status)",
		"CREATE PUBLICATION pub FOR TABLE t")
	p.expect()
	p.crash()
	p.exec("ALTER TYPE status ADD VALUE 'cancled'", "INSERT INTO t VALUES (1, 'cancled')",
		"ALTER TYPE status RENAME VALUE 'cancled' TO 'canceled'")
	require.NoError(t, p.catchUp())
	require.Equal(t, `{"id":1,"s":"canceled"}`, string(p.records[len(p.records)-1].Value), "%s", p.logs)
}

func TestNewEnumLabelsAndColumnsNeedNoCopy(t *testing.T) {
	p := captureTables(t, "CREATE TYPE older AS ENUM ('o'); CREATE TYPE status AS ENUM ('open')",
		"CREATE TABLE t (id int PRIMARY KEY, s status)",
		"INSERT INTO t VALUES (1)", "CREATE PUBLICATION pub FOR TABLE t")
	p.expect(`t snapshot 1 {"id":1,"s":null}`)
	p.exec("ALTER TYPE status ADD VALUE 'paid'", "INSERT INTO t VALUES (2, 'paid')", "ALTER TABLE t ADD o older")
	p.expect(`t insert 2 {"id":2,"s":"paid"}`)
}
