package cdc

import (
	"context"
	"encoding/json"
	"flag"
	"fmt"
	"maps"
	"math/rand/v2"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/weirstream/weir/internal/kafka/stalekeys"
	"github.com/weirstream/weir/internal/runtime/ingest"
	"github.com/weirstream/weir/internal/test/kit/tier"
)

var firstSeed = flag.Uint64("seed", 1, "seed of the first generated migration history")

// TestGeneratedMigrations runs random DDL among random writes, while the source is live, behind or stopped. A table that is not migrated
// must get each change once, whatever happens to the others. Each other topic must end equal to its table, once the remedies that the
// source has reported are applied.
func TestGeneratedMigrations(t *testing.T) {
	for seed := *firstSeed; seed < *firstSeed+uint64(tier.Cases(10)); seed++ {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			h := newHistory(t, seed)
			defer h.close()
			for range 20 + h.random.IntN(40) {
				h.next()
			}
			h.verify()
		})
	}
}

// history is the state of one generated case. Most of its statements may fail, because earlier ones have made them invalid.
type history struct {
	*pipeline
	random *rand.Rand
	role   string
	listed bool // the publication lists its tables
	tables []*modelTable
	names  int

	debezium bool // see migrations_options_test.go
	evidence *evidence

	open     func() // ends the transaction that is open, if any
	steady   int    // number of updates of the table "steady"
	executed []string
}

// modelTable has the columns key, code, v, body and mood, and others that come and go. Each write gives v a new, greater value.
type modelTable struct {
	name, key   string
	others      []string
	partitioned bool
	partitions  map[int]string // by their range, including detached ones
}

func newHistory(t *testing.T, seed uint64) *history {
	h := &history{random: rand.New(rand.NewPCG(seed, 0)), open: func() {}}
	h.pipeline = captureTables(t, "CREATE SEQUENCE versions", "CREATE TYPE mood AS ENUM ('m0')",
		"CREATE TABLE steady (id int PRIMARY KEY, v int)", "INSERT INTO steady VALUES (1, 0)")
	h.role, h.evidence = h.connectAsReader(), newEvidence(h.pipeline)
	h.source.interval, h.source.batchRecords = 20*time.Millisecond, pick(h, 1, 3, 10, maxBatchRecords)
	h.source.keyBytes = []int{stalekeys.DefaultLimit, 2 * stalekeys.KeyOverhead}[seed%2]
	h.source.snapshotAge = pick(h, 0, maxSnapshotAge, maxSnapshotAge)
	scope := pick(h, "TABLE steady", "TABLE steady", "ALL TABLES", "TABLES IN SCHEMA public")
	h.listed = scope == "TABLE steady"
	h.try("GRANT SELECT ON steady TO %s; CREATE PUBLICATION pub FOR %s WITH (publish_via_partition_root = %t)", h.role, scope, h.oneIn(4))
	h.chooseOptions()
	for _, partitioned := range []bool{false, true, false} {
		h.createTable(partitioned)
	}
	require.NoError(t, h.until(func() bool { return len(h.topicRows("steady")) > 0 }))
	h.excludeSecrets()
	if h.oneIn(2) {
		require.NoError(t, h.catchUp())
	}
	return h
}

func (h *history) close() {
	h.open()
	if h.t.Failed() {
		h.t.Logf("statements:\n%s\nlog:\n%s\nposition: %s", strings.Join(h.executed, "\n"), h.logs, h.position)
	}
	h.release()
	h.exec("SELECT pg_drop_replication_slot(" + quoteLiteral(h.source.slot) + ")") // the server has a limited number
}

func pick[T any](h *history, choices ...T) T { return choices[h.random.IntN(len(choices))] }

func (h *history) oneIn(n int) bool { return h.random.IntN(n) == 0 }

func (h *history) newName(prefix string) string {
	h.names++
	return fmt.Sprint(prefix, h.names)
}

// try runs statements in one transaction, and reports whether it has committed.
func (h *history) try(format string, args ...any) bool {
	sql := fmt.Sprintf(format, args...)
	_, err := h.pool.Exec(h.t.Context(), "SET LOCAL lock_timeout = 10; "+sql)
	if err != nil {
		sql = "-- " + sql + ": " + err.Error()
	} else {
		h.evidence.note(sql)
	}
	h.executed = append(h.executed, sql)
	return err == nil
}

// equip gives a new table or partition what the source needs, but sometimes forgets a part.
func (h *history) equip(name string) {
	if !h.oneIn(6) {
		h.try("ALTER TABLE %s REPLICA IDENTITY FULL", name)
	}
	if !h.oneIn(6) {
		h.try("GRANT SELECT ON %s TO %s", name, h.role)
	}
}

func (h *history) createTable(partitioned bool) {
	m := &modelTable{name: h.newName("t"), key: "id", others: []string{"junk"}, partitioned: partitioned, partitions: map[int]string{}}
	columns := pick(h, "junk int, id int", "id int, junk int") + h.secretColumn() +
		fmt.Sprintf(", v bigint DEFAULT nextval('versions'), body %s, "+
			"mood mood DEFAULT enum_first(NULL::mood), CONSTRAINT %s_pkey PRIMARY KEY (id)", pick(h, "text", "text", "char(8)"), m.name)
	if partitioned {
		h.try("CREATE TABLE %s (%s, code int) PARTITION BY RANGE (id)", m.name, columns)
	} else {
		h.try("CREATE TABLE %s (%s, code int NOT NULL UNIQUE)", m.name, columns)
	}
	h.equip(m.name)
	h.tables, h.missing[m.name] = append(h.tables, m), h.oneIn(6)
	for i := 0; i < 2 && partitioned; i++ {
		h.changePartition(m)
	}
	for range h.random.IntN(12) {
		h.try("%s", h.insert(m))
	}
	if h.listed {
		h.try("ALTER PUBLICATION pub ADD TABLE %s", m.name)
	}
}

const modelKeys, partitionKeys = 15, 5

func (h *history) insert(m *modelTable) string {
	return fmt.Sprintf("INSERT INTO %s (%s, code, body) VALUES (%d, %[3]d + 100, %s)", m.name, m.key, h.random.IntN(modelKeys),
		pick(h, "'short'", "NULL", largeText))
}

func (h *history) write(m *modelTable) string {
	update, k := "UPDATE "+m.name+" SET v = nextval('versions')", h.random.IntN(modelKeys)
	return pick(h, h.insert(m), h.insert(m), fmt.Sprintf("%s WHERE code %% 3 = %d", update, k%3),
		fmt.Sprintf("%s, %s = %d, code = %[3]d + 100 WHERE code = %d", update, m.key, h.random.IntN(modelKeys), k+100),
		fmt.Sprintf("DELETE FROM %s WHERE code = %d", m.name, k+100))
}

// next takes one random step.
func (h *history) next() {
	m := pick(h, h.tables...)
	switch n := h.random.IntN(20); {
	case n < 8:
		if h.try("UPDATE steady SET v = v + 1; %s; %s; %s; %s", journalEntry, rebooking,
			h.write(m), pick(h, "", h.write(pick(h, h.tables...)))) {
			h.steady++
		}
	case n < 12:
		pick(h, h.changeColumns, h.changeKey, h.changeTable, h.changePartition, h.changePublication, h.changeSecret)(m)
	case n < 13:
		h.open()
		tx, err := h.pool.Begin(h.t.Context())
		require.NoError(h.t, err)
		sql := pick(h, "LOCK "+m.name, h.write(m), h.write(m))
		_, _ = tx.Exec(h.t.Context(), "SET LOCAL lock_timeout = 10; "+sql)
		h.executed = append(h.executed, "open transaction: "+sql)
		h.open = func() {
			h.open, h.executed = func() {}, append(h.executed, fmt.Sprint("its commit: ", tx.Commit(context.Background())))
		}
	case n < 14:
		h.open()
	case n < 15:
		h.executed = append(h.executed, "crash")
		h.crash()
	default:
		steps := 1 + h.random.IntN(6)
		h.executed = append(h.executed, fmt.Sprint(steps, " batches"))
		require.NoError(h.t, h.until(func() bool { steps--; return steps == 0 }))
		h.evidence.noteInspection()
	}
}

func (h *history) changeColumns(m *modelTable) {
	name, other := h.newName("c"), pick(h, append(slices.Clone(m.others), "none")...)
	switch h.random.IntN(6) {
	case 0, 1:
		if h.try("ALTER TABLE %s ADD %s %s", m.name, name, pick(h, "int", "text DEFAULT 'x'", "int GENERATED ALWAYS AS (code) STORED")) {
			m.others = append(m.others, name)
		}
	case 2:
		h.try("ALTER TABLE %s DROP %s", m.name, other)
	case 3:
		h.try("ALTER TABLE %s ALTER %s TYPE %s USING code", m.name, other, pick(h, "int", "bigint", "text"))
	case 4:
		if h.try("ALTER TABLE %s RENAME %s TO %s", m.name, other, name) {
			m.others = append(m.others, name)
		}
	default:
		h.try("ALTER TYPE mood RENAME VALUE '%s' TO '%s'", h.query("SELECT enum_first(NULL::mood)::text")[0], name)
	}
}

func (h *history) changeKey(m *modelTable) {
	name := h.newName("k")
	primary := strings.Join(h.query("SELECT conname::text FROM pg_constraint WHERE conrelid = to_regclass($1) AND contype = 'p'", m.name), "")
	switch h.random.IntN(9) {
	case 7:
		h.try("ALTER TABLE %s ADD %s int; UPDATE %[1]s SET %[2]s = %[3]s + 1, v = nextval('versions'); ALTER TABLE %[1]s DROP %[3]s; "+
			"ALTER TABLE %[1]s RENAME %[2]s TO %[3]s; ALTER TABLE %[1]s ADD PRIMARY KEY (%[3]s)", m.name, name, m.key)
	case 8:
		h.createTenants()
	case 0, 1:
		successor := pick(h, "", "ALTER TABLE "+m.name+" ADD "+m.key+" "+pick(h, "int DEFAULT 0", "uuid"))
		if h.try("ALTER TABLE %s RENAME %s TO %s; %s", m.name, m.key, name, successor) {
			m.key = name
		}
	case 2:
		h.try("ALTER TABLE %s ALTER %s TYPE %s", m.name, m.key, pick(h, "bigint", "bigint USING "+m.key+" + 1", "numeric(9, 1)"))
	case 3:
		if !m.partitioned {
			h.try("ALTER TABLE %s DROP CONSTRAINT %s%s", m.name, primary,
				pick(h, "", ", ADD PRIMARY KEY (code)", ", ADD PRIMARY KEY ("+m.key+") DEFERRABLE"))
		}
	case 4:
		h.try("ALTER TABLE %s ADD PRIMARY KEY (%s)", m.name, m.key)
	default:
		unique := h.query("SELECT 'USING INDEX ' || conname FROM pg_constraint WHERE conrelid = to_regclass($1) AND contype = 'u'", m.name)
		h.try("ALTER TABLE %s REPLICA IDENTITY %s", h.partOf(m), pick(h, append(unique, "FULL", "DEFAULT")...))
	}
}

// createTenants creates a table whose partitions have their own primary keys, with equal values.
func (h *history) createTenants() {
	name := h.newName("tenants")
	h.try(`CREATE TABLE %s (id int, code int, v bigint DEFAULT nextval('versions')) PARTITION BY LIST (code);
		CREATE TABLE %[1]s_a PARTITION OF %[1]s (PRIMARY KEY (id)) FOR VALUES IN (1);
		CREATE TABLE %[1]s_b PARTITION OF %[1]s (PRIMARY KEY (id)) FOR VALUES IN (2); INSERT INTO %[1]s VALUES (5, 1), (5, 2)`, name)
	if h.listed {
		h.try("ALTER PUBLICATION pub ADD TABLE %s", name)
	}
}

// partOf returns the table or one of its partitions.
func (h *history) partOf(m *modelTable) string {
	return pick(h, append(slices.Sorted(maps.Values(m.partitions)), m.name)...)
}

func (h *history) changeTable(m *modelTable) {
	switch name := h.newName("t"); h.random.IntN(8) {
	case 0:
		h.try("TRUNCATE %s", h.partOf(m))
	case 1:
		h.try("ALTER TABLE %s SET %s", h.partOf(m), pick(h, "UNLOGGED", "LOGGED"))
	case 2:
		if h.try("ALTER TABLE %s RENAME TO %s", m.name, name) {
			m.name = name
		}
	case 3:
		if other := pick(h, h.tables...); h.try("ALTER TABLE %s RENAME TO %s; ALTER TABLE %s RENAME TO %[1]s", m.name, name, other.name) {
			m.name, other.name = name, m.name
		}
	case 4:
		h.try("DROP TABLE %s", m.name)
	case 5:
		h.createTable(h.oneIn(3))
	case 6:
		h.try("ALTER TABLE %s OWNER TO %s", h.partOf(m), pick(h, h.role, "postgres"))
	default:
		h.try("REVOKE SELECT ON %s FROM %s", h.partOf(m), h.role)
	}
}

func (h *history) changePartition(m *modelTable) {
	if !m.partitioned {
		return
	}
	i := h.random.IntN(modelKeys / partitionKeys)
	name, bounds := m.partitions[i], fmt.Sprintf("FOR VALUES FROM (%d) TO (%d)", i*partitionKeys, (i+1)*partitionKeys)
	if name == "" {
		if name = h.newName("p"); h.try("CREATE %s TABLE %s PARTITION OF %s %s", pick(h, "", "", "", "UNLOGGED"), name, m.name, bounds) {
			m.partitions[i] = name
			h.equip(name)
		}
		return
	}
	switch h.random.IntN(4) {
	case 0:
		if h.try("DROP TABLE %s", name) {
			delete(m.partitions, i)
		}
	case 1:
		h.try("DELETE FROM %s WHERE code %% 2 = 0", name)
		h.try("ALTER TABLE %s DETACH PARTITION %s", m.name, name)
	default:
		h.try("UPDATE %s SET v = nextval('versions')", name)
		h.try("ALTER TABLE %s ATTACH PARTITION %s %s", m.name, name, bounds)
	}
}

func (h *history) changePublication(m *modelTable) {
	if !h.listed || h.oneIn(4) {
		h.try("ALTER PUBLICATION pub SET (publish_via_partition_root = %t)", h.oneIn(2))
		return
	}
	drop, add := "ALTER PUBLICATION pub DROP TABLE "+m.name+";", "ALTER PUBLICATION pub ADD TABLE "+m.name
	h.try("%s", pick(h, drop, add, add, drop+add, drop+add+" WHERE ("+m.key+" > 3)", drop+add+" ("+m.key+", code, v, body)"))
}

func (h *history) verify() {
	t := h.t
	require.NoError(t, h.until(func() bool { return h.topicRows("steady")["1"].V == int64(h.steady) && len(h.topicRows("steady")) == 1 }))
	h.open()
	h.applyRemedies()
	steady := h.changes("steady")
	require.Len(t, steady, h.steady-int(steady[0].row.V)+1, "changes of the table that was not migrated")

	for name := range h.tableRows() {
		if topic := h.topicOf(name); !h.matches(name, topic) {
			h.executed = append(h.executed, "new topic for "+name)
			h.topics[name] = h.newName("v")
		}
	}
	h.applyRemedies()
	for name, want := range h.tableRows() {
		require.Equal(t, want, h.topicRows(h.topicOf(name)), name)
	}
	h.verifyOptions()
}

// applyRemedies does what the reported problems say, until none is left.
func (h *history) applyRemedies() {
	for round := 0; ; round++ {
		require.NoError(h.t, h.catchUp())
		f := h.source.session.feed.(*tablesFeed)
		i := slices.IndexFunc(f.published.tables, func(t *table) bool { return f.tables[t.OID] != nil && isHeldBack(f.problemOf(t)) })
		if i < 0 {
			i = slices.IndexFunc(f.published.tables, func(t *table) bool { return f.warnings[t.OID] != nil })
		}
		if i < 0 {
			return
		}
		t := f.published.tables[i]
		problem, canWrite := f.problemOf(t), h.canWrite(t)
		if ingest.IsWarning(problem) {
			h.verifyContinued(t)
		}
		require.Less(h.t, round, 50, "the remedy has no effect: %v", problem)
		h.executed = append(h.executed, "remedy for: "+problem.Error())
		h.applyRemedy(t, problem)
		require.True(h.t, !canWrite || h.canWrite(t), "the remedy has stopped the application: %v", problem)
	}
}

func isHeldBack(problem error) bool { return problem != nil && !ingest.IsWarning(problem) }

// verifyContinued checks that the topic of a table with a warning has all its current rows, although it may have others too.
func (h *history) verifyContinued(t *table) {
	require.Empty(h.t, h.source.session.pos.Behind)
	if slices.ContainsFunc(t.Parts, part.bypassesLog) {
		return
	}
	got := h.topicRows(t.topic)
	for key, row := range h.tableRows()[t.Name] {
		require.Equal(h.t, row, got[key], "key %s in topic %s", key, t.topic)
	}
}

func (h *history) canWrite(t *table) bool {
	_, err := h.pool.Exec(h.t.Context(), "UPDATE "+t.SQLName+" SET v = v WHERE code < 0; DELETE FROM "+t.SQLName+" WHERE code < 0")
	return err == nil
}

func (h *history) applyRemedy(t *table, problem error) {
	says := func(text string) bool { return strings.Contains(problem.Error(), text) }
	switch {
	case says("create the topic"):
		h.missing[t.topic] = false
	case says("to a new topic"):
		h.topics[t.Name] = h.newName("v")
	case strings.HasPrefix(t.Name, "public.tenants") && (says("the same key") || says("no primary key")):
		name := strings.TrimPrefix(t.Name, "public.")
		h.try("ALTER TABLE %s_a DROP CONSTRAINT %[1]s_a_pkey; ALTER TABLE %[1]s_b DROP CONSTRAINT %[1]s_b_pkey; "+
			"ALTER TABLE %[1]s ADD PRIMARY KEY (code)", name)
	case says("no primary key"), says("DEFERRABLE"):
		for _, name := range h.query("SELECT conname::text FROM pg_constraint WHERE conrelid = $1 AND contype = 'p'", t.OID) {
			h.exec("ALTER TABLE " + t.SQLName + " DROP CONSTRAINT " + name)
		}
		m := h.tables[slices.IndexFunc(h.tables, func(m *modelTable) bool { return "public."+m.name == t.Name })]
		h.exec("ALTER TABLE " + t.SQLName + " ADD PRIMARY KEY (" + m.key + ")")
	case says("remove its column list"):
		h.exec("ALTER PUBLICATION pub DROP TABLE " + t.SQLName + "; ALTER PUBLICATION pub ADD TABLE " + t.SQLName)
		h.runAdvice(problem)
	default:
		h.runAdvice(problem)
	}
}

// modelRow is a row in canonical form.
type modelRow struct {
	V    int64
	JSON string
}

func (h *history) decode(value []byte) modelRow {
	var columns map[string]any
	require.NoError(h.t, json.Unmarshal(value, &columns))
	maps.DeleteFunc(columns, func(name string, _ any) bool { return strings.HasPrefix(name, secretName) }) // see verifyOptions
	maps.DeleteFunc(columns, func(_ string, value any) bool { return value == nil })                       // older records lack a new column
	version, _ := columns["v"].(float64)                                                                   // 0 if it was withheld
	canonical, err := json.Marshal(columns)
	require.NoError(h.t, err)
	return modelRow{int64(version), regexp.MustCompile(`\w{100,}`).ReplaceAllString(string(canonical), "large")}
}

// tableRows returns the published rows by table and key. The server says which tables, columns and rows are published.
func (h *history) tableRows() map[string]map[string]modelRow {
	tables := map[string]map[string]modelRow{}
	for _, line := range h.query(`SELECT concat_ws('|', c.oid,
		'public.' || coalesce(CASE WHEN NOT $1 THEN pg_partition_root(c.oid) END, c.oid::regclass), c.oid::regclass,
		(SELECT string_agg(attname, ',') FROM pg_attribute WHERE attrelid = c.oid AND attname = ANY (attnames) AND attnum > 0
			AND (attgenerated = '' OR current_setting('server_version_num')::int >= 180000)), coalesce(rowfilter, 'true'))
		FROM pg_publication_tables JOIN pg_class c ON relname = tablename AND relpersistence = 'p'
		WHERE pubname = 'pub' AND relname NOT IN ('journal', 'bookings')`, h.debezium) {
		var oid uint32
		fields := strings.Split(line, "|")
		_, _ = fmt.Sscan(fields[0], &oid)
		state := h.source.session.pos.Tables[oid]
		require.NotNil(h.t, state, "%s is not captured", fields[2])
		key := h.query("SELECT attname::text FROM pg_attribute WHERE attrelid = $1 AND attnum = $2", oid, state.KeyNumbers[0])[0]
		if tables[fields[1]] == nil {
			tables[fields[1]] = map[string]modelRow{}
		}
		// The statement is prepared under its text, and the table may have had other columns.
		for _, row := range h.query(fmt.Sprintf("SELECT %s || ' ' || to_json(r) FROM (SELECT %s FROM %s WHERE %s) r -- %s",
			key, fields[3], fields[2], fields[4], h.newName("q"))) {
			key, value, _ := strings.Cut(row, " ")
			require.NotContains(h.t, tables[fields[1]], key, "two rows of %s have one key", fields[1])
			tables[fields[1]][key] = h.decode([]byte(value))
		}
	}
	return tables
}

func (h *history) topicRows(topic string) map[string]modelRow {
	rows := map[string]modelRow{}
	for _, c := range h.changes(topic) {
		switch c.operation {
		case "truncate":
			clear(rows)
		case "delete":
			delete(rows, c.key)
		default:
			rows[c.key] = c.row
		}
	}
	return rows
}

func (h *history) warned(topic, pattern string) bool {
	return regexp.MustCompile(`level=WARN .*(` + pattern + `).*topic=` + topic + `\b`).Match(h.logs.Bytes())
}

var rekeying = regexp.MustCompile(`^ALTER TABLE \w+ (RENAME TO \w+; ALTER|.* \+ 1)`)

// matches reports whether a topic equals its table. It fails unless the only difference is old keys that the manual allows.
func (h *history) matches(name, topic string) bool {
	warned := func(pattern string) bool { return h.warned(topic, pattern) }
	want, got := h.tableRows()[name], h.topicRows(topic)
	for key, row := range want {
		require.Equal(h.t, row, got[key], "key %s in topic %s", key, topic)
	}
	isHidden := h.evidence.isLost(topic) && warned("copied again")
	for key, row := range got {
		_, exists := want[key]
		require.True(h.t, exists || isHidden, "topic %s has kept key %s: %v", topic, key, row)
	}

	// After such a statement, a key can belong to another row, whose version is unrelated.
	isRekeyed := slices.ContainsFunc(h.executed, rekeying.MatchString) && warned("has lost")
	latest := map[string]int64{}
	for _, c := range h.changes(topic) {
		if v := c.row.V; v != 0 {
			last, seen := latest[c.key]
			mayBeCopied := v == last && warned("again") || isRekeyed
			require.True(h.t, !seen || v > last || c.operation == "snapshot" && mayBeCopied,
				"%s: key %s has version %d after %d", topic, c.key, v, last)
			latest[c.key] = v
		}
	}
	return maps.Equal(want, got)
}
