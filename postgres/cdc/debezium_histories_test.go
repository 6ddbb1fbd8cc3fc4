package cdc

import (
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"testing"

	"github.com/jackc/pgx/v5"
	"github.com/stretchr/testify/require"
)

// Each event must continue its key's last one, and the table without a key must arrive once, across crashes, suspensions and copies.
func TestGeneratedDebeziumEventsContinueEachOther(t *testing.T) {
	for seed := range uint64(4) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			p := captureTables(t, "CREATE TABLE a (id int PRIMARY KEY, secret int, n int)", "CREATE TABLE b (LIKE a INCLUDING ALL)",
				"CREATE TABLE t (n int); ALTER TABLE a REPLICA IDENTITY FULL; ALTER TABLE b REPLICA IDENTITY FULL",
				"INSERT INTO a SELECT n, 4242, 0 FROM generate_series(1, 200) n; INSERT INTO b SELECT * FROM a",
				"INSERT INTO t SELECT -n FROM generate_series(1, 300) n; DELETE FROM t WHERE n % 3 = 0", "VACUUM t",
				"CREATE TABLE idle (id int PRIMARY KEY)", "CREATE PUBLICATION pub FOR ALL TABLES").
				with(inDebeziumFormat).with(keyless).with(excluding("public.a.secret", "public.b.secret"))
			p.source.batchRecords = 7
			require.NoError(t, p.step())
			random, hasKey := rand.New(rand.NewPCG(seed, 45)), map[string]bool{"a": true, "b": true}
			var open pgx.Tx
			alter := func(statement string) bool { // a copy may hold a lock
				_, err := p.pool.Exec(t.Context(), "SET LOCAL lock_timeout = '20ms'; "+statement)
				return err == nil
			}
			for i := range 250 {
				name, id := []string{"a", "b"}[random.IntN(2)], random.IntN(200)
				switch n := random.IntN(20); {
				case n < 3:
					p.exec(fmt.Sprintf("UPDATE a SET n = n + 1 WHERE id BETWEEN %d AND %[1]d + 9; INSERT INTO t VALUES (%d);"+
						"UPDATE b SET n = n + 1 WHERE id %% 23 = %[1]d %% 23", id, i))
				case n < 4:
					p.exec(fmt.Sprintf("DELETE FROM %s WHERE id = %d", name, id))
				case n < 5:
					p.exec(fmt.Sprintf("UPDATE %s SET id = %d WHERE id = %d", name, (1000+i)*(1-2*random.IntN(2)), id))
				case n < 6 && open == nil:
					open = p.begin(fmt.Sprintf("INSERT INTO t VALUES (%d)", i))
				case n < 7 && open != nil:
					require.NoError(t, open.Commit(t.Context()))
					open = nil
				case n == 7 && hasKey[name]:
					hasKey[name] = !alter("ALTER TABLE " + name + " DROP CONSTRAINT " + name + "_pkey")
				case n < 10 && !hasKey[name]:
					hasKey[name] = alter("ALTER TABLE " + name + " ADD PRIMARY KEY (id)")
				case n == 10:
					require.NoError(t, p.commit())
					p.crash()
				default:
					require.NoError(t, p.step())
				}
			}
			if open != nil {
				require.NoError(t, open.Commit(t.Context()))
			}
			p.crash()
			for name, has := range hasKey {
				if !has {
					p.exec(fmt.Sprintf("ALTER TABLE %s ADD PRIMARY KEY (id)", name))
				}
			}
			require.NoError(t, p.catchUp())
			require.NoError(t, p.catchUp())
			require.Empty(t, p.problems)

			rows, got := map[string]string{}, []string{}
			for _, r := range p.records {
				var e struct{ Before, After json.RawMessage }
				if r.Value == nil {
					continue
				}
				require.NoError(t, json.Unmarshal(r.Value, &e))
				key := r.Topic + string(r.Key)
				if r.Topic == "t" {
					got = append(got, "t"+string(e.After))
					continue
				}
				if _, ok := rows[key]; !ok {
					rows[key] = "null"
				}
				require.Equal(t, rows[key], string(e.Before), "%s", r.Value)
				rows[key] = string(e.After)
			}
			for key, row := range rows {
				if row != "null" {
					got = append(got, key[:1]+row)
				}
			}
			require.ElementsMatch(t, p.query(`SELECT format('a{"id":%s,"n":%s}', id, n) FROM a
				UNION ALL SELECT format('b{"id":%s,"n":%s}', id, n) FROM b UNION ALL SELECT format('t{"n":%s}', n) FROM t`), got)
			startOver(p) // the server has a limited number of slots
		})
	}
}
