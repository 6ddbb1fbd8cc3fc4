package cdc

import (
	"encoding/json"
	"fmt"
	"maps"
	"regexp"
	"slices"

	"github.com/stretchr/testify/require"

	"github.com/weirstream/weir/stream"
)

// The part of Options in generated histories. A third of them use Debezium's format. All have a table without a key, which must get each
// row once, and half have an excluded column in each table that is created after the first start.

const (
	journalEntry = "INSERT INTO journal SELECT nextval('versions')"
	rebooking    = "UPDATE bookings SET v = nextval('versions'), room = room + 3 WHERE v = (SELECT min(v) FROM bookings)"
	secretName   = "secret"
)

func (h *history) chooseOptions() {
	if h.debezium = h.oneIn(3); h.debezium {
		h.source.options.Debezium = &Debezium{Prefix: "db", Decimals: DecimalDouble, NoTombstones: h.oneIn(2), Truncates: !h.oneIn(3)}
	}
	h.source.options.Keyless = []string{"public.journal"}
	h.try("CREATE TABLE journal (v bigint); GRANT SELECT ON journal TO %s; %s FROM generate_series(1, %d)", h.role, journalEntry,
		h.random.IntN(20))
	h.missing["journal"] = h.oneIn(6)
	h.createBookings()
	if h.listed {
		h.try("ALTER PUBLICATION pub ADD TABLE journal, bookings")
	}
}

// createBookings creates a table whose key has a range, and is WITHOUT OVERLAPS if the server supports that.
func (h *history) createBookings() {
	key := "room, during"
	if h.isAtLeast(postgres18) {
		h.exec("CREATE EXTENSION btree_gist")
		key += " WITHOUT OVERLAPS"
	}
	h.exec("CREATE TABLE bookings (room int, during int4range, v bigint DEFAULT nextval('versions'), PRIMARY KEY ("+key+"))",
		"ALTER TABLE bookings REPLICA IDENTITY FULL; GRANT SELECT ON bookings TO "+h.role,
		"INSERT INTO bookings SELECT n % 3, int4range(n, n + 1) FROM generate_series(1, 6) n")
}

// excludeSecrets lists the column under each name that a table or partition can get, and gives it to the first table.
func (h *history) excludeSecrets() {
	if h.oneIn(2) {
		return
	}
	h.with(func(o *Options) {
		for n := range 200 {
			o.ExcludeColumns = append(o.ExcludeColumns, fmt.Sprintf("public.t%d.%s", n, secretName), fmt.Sprintf("public.p%d.%s", n, secretName))
		}
	})
	h.try("ALTER TABLE %s ADD %s", pick(h, h.tables...).name, h.secretColumn()[1:])
}

// secretColumn returns its definition after a comma, or "" if it is not excluded.
func (h *history) secretColumn() string {
	if len(h.source.options.ExcludeColumns) == 0 {
		return ""
	}
	return ", " + secretName + " text DEFAULT 'classified'"
}

// changeSecret renames or drops the excluded column of a table, if the source has seen it.
func (h *history) changeSecret(m *modelTable) {
	stored, err := decodePosition(h.position, &h.source.options)
	require.NoError(h.t, err)
	for _, name := range h.query(`SELECT attname::text FROM pg_attribute WHERE attrelid = to_regclass($1) AND attrelid = ANY ($2)
		AND starts_with(attname, $3)`, m.name, slices.Collect(maps.Keys(stored.Excluded)), secretName) {
		next := h.newName(secretName)
		rename := fmt.Sprintf("ALTER TABLE %s RENAME %s TO %s", m.name, name, next)
		reuse := fmt.Sprintf("%s; %s; ALTER TABLE %s DROP %s, ADD %[4]s text", rename, h.write(m), m.name, next)
		h.try("%s", pick(h, rename, rename, reuse, "ALTER TABLE "+m.name+" DROP "+name))
	}
}

func (h *history) verifyOptions() {
	for _, r := range h.records {
		require.NotContains(h.t, string(r.Value), "classified", "topic %s has an excluded column", r.Topic)
	}
	var bookings, journal []string
	for _, row := range h.topicRows("bookings") {
		bookings = append(bookings, fmt.Sprint(row.V))
	}
	require.ElementsMatch(h.t, h.query("SELECT v::text FROM bookings"), bookings, "rows of the table with a range in its key")
	for _, c := range h.changes("journal") {
		journal = append(journal, fmt.Sprint(c.row.V))
	}
	require.ElementsMatch(h.t, h.query("SELECT v::text FROM journal"), journal, "rows of the table without a key")
}

// modelChange is a record in either format.
type modelChange struct {
	operation, key string
	row            modelRow // zero for a delete or a TRUNCATE
}

var keyObject = regexp.MustCompile(`^\{"(\w+)":(.*)}$`)

// changes returns the records of a topic. Keys of Debezium's format lose their field name, which must be the same for one value.
func (h *history) changes(topic string) (changes []modelChange) {
	names := map[string][]string{}
	for _, r := range h.records {
		if r.Topic != topic {
			continue
		}
		c := modelChange{operation: string(stream.Headers(r.Headers).Get(OperationHeader)), key: string(r.Key)}
		envelope := struct{ After json.RawMessage }{r.Value}
		if h.debezium && r.Value != nil {
			envelope.After = nil
			require.NoError(h.t, json.Unmarshal(r.Value, &envelope))
		}
		if field := keyObject.FindStringSubmatch(c.key); h.debezium && field != nil {
			c.key = field[2]
			names[c.key] = slices.Compact(append(names[c.key], field[1]))
			require.Len(h.t, names[c.key], 1, "%s: the names of key %s", topic, c.key)
		}
		if c.operation != "delete" && c.operation != "truncate" {
			c.row = h.decode(envelope.After)
		}
		changes = append(changes, c)
	}
	return changes
}
