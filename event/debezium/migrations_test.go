package debezium_test

import (
	"fmt"
	"hash/crc32"
	"maps"
	"math"
	"math/big"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/weirstream/weir/event/debezium"
	"github.com/weirstream/weir/internal/test/kit/tier"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/streamtest"
)

const maxPartitions = 5

// An account is a row of the simulated database.
type account struct {
	cents, day int64
	active     bool
}

// A logEntry is a change, in the column types of its time.
type logEntry struct {
	key, op, source string
	after           column
}

type sentRecord struct {
	key, value []byte
	at         time.Time
}

// A database simulates a table, its migrations, and the connector that writes its topic.
type database struct {
	*rand.Rand
	rows map[int64]account

	keyName                              string
	keyType, scale, flagType, dateType   int
	logFormat                            string
	lsn                                  int
	unconfirmed                          []logEntry // what the connector repeats after a crash
	now                                  time.Time
	hasTombstones, isCompacted, hasMicro bool

	partitions [][]sentRecord
}

func newDatabase(seed uint64) *database {
	db := &database{Rand: rand.New(rand.NewPCG(seed, 0)), rows: map[int64]account{}, keyName: "id", scale: 2, lsn: 90, now: noon}
	db.logFormat = []string{`"lsn":%d`, `"file":"bin.000001","pos":%d,"row":0`, `"commit_lsn":"00000027:%08x:0001"`, `"scn":"%d"`}[seed%4]
	db.hasTombstones, db.isCompacted, db.hasMicro = db.IntN(4) > 0, db.IntN(3) == 0, db.IntN(2) == 0
	db.partitions = make([][]sentRecord, 2)
	return db
}

func (db *database) step() {
	switch id, n := db.Int64N(12), db.IntN(20); {
	case n < 11:
		db.rows[id] = account{db.Int64N(200_000) - 100_000, db.Int64N(30_000), db.IntN(2) == 0}
		db.commit(id, "u")
	case n < 14:
		delete(db.rows, id)
		db.commit(id, "d")
	case n < 19:
		db.migrate()
	default:
		db.disturb()
	}
}

func (db *database) migrate() {
	switch db.IntN(6) {
	case 0:
		db.keyType = db.IntN(4)
	case 1:
		db.keyName += "x"
	case 2:
		db.scale = 2 + db.IntN(7)
	case 3:
		db.flagType = 1 - db.flagType
	case 4:
		db.dateType = db.IntN(4)
	default:
		if len(db.partitions) < maxPartitions {
			db.partitions = append(db.partitions, nil)
		}
	}
}

// disturb simulates a crash of the connector, a failover to a new log, or a full or incremental snapshot.
func (db *database) disturb() {
	db.now = db.now.Add(time.Second)
	switch n := db.IntN(4); n {
	case 0:
		for _, e := range db.unconfirmed[db.IntN(len(db.unconfirmed)+1):] {
			db.publish(e)
		}
	case 1:
		db.lsn = 1
	default:
		log := []string{fmt.Sprintf(db.logFormat, db.lsn), `"snapshot":"incremental"`}[n-2]
		for _, id := range slices.Sorted(maps.Keys(db.rows)) {
			db.publish(db.entry(id, "r", log))
		}
	}
	db.unconfirmed, db.now = nil, db.now.Add(time.Millisecond)
}

func (db *database) commit(id int64, op string) {
	db.lsn += 1 + db.IntN(30)
	e := db.entry(id, op, fmt.Sprintf(db.logFormat, db.lsn))
	db.unconfirmed = append(db.unconfirmed, e)
	db.publish(e)
}

func (db *database) entry(id int64, op, log string) logEntry {
	key := []column{
		{db.keyName, typed("int32"), fmt.Sprint(id)},
		{db.keyName, typed("int64"), fmt.Sprint(id)},
		{db.keyName, decimalType(0), unscaled(id)},
		{db.keyName, typed("string"), fmt.Sprintf(`"%d"`, id)},
	}[db.keyType]
	schema, after := structOf(db.columns(db.rows[id])...)
	if op == "d" {
		after = "null"
	}
	source := fmt.Sprintf(`{%s,"ts_ms":%d}`, log, 1000*db.now.Unix()) // whole seconds, as in a binlog
	return logEntry{wrapped(key), op, source, column{"after", schema, after}}
}

func (db *database) columns(a account) []column {
	amount := column{"amount", decimalType(db.scale), unscaled(a.cents * int64(math.Pow10(db.scale-2)))}
	switch db.scale {
	case 7:
		amount = column{"amount", typed("struct"), `{"scale":7,"value":` + amount.value + `}`}
	case 8:
		amount = column{"amount", typed("string"), `"` + big.NewRat(a.cents, 100).FloatString(8) + `"`}
	}
	active := []column{
		{"active", typed("int16"), map[bool]string{false: "0", true: "1"}[a.active]},
		{"active", typed("boolean"), fmt.Sprint(a.active)},
	}
	day := time.Unix(a.day*86400, 0).UTC()
	opened := []column{
		{"opened", timeType("Date"), fmt.Sprint(a.day)},
		{"opened", timeType("Timestamp"), fmt.Sprint(day.UnixMilli())},
		{"opened", timeType("MicroTimestamp"), fmt.Sprint(day.UnixMicro())},
		{"opened", typed("string"), `"` + day.Format(time.RFC3339) + `"`},
	}
	return []column{amount, {"exact", amount.schema, amount.value}, active[db.flagType], opened[db.dateType]}
}

func (db *database) publish(e logEntry) {
	db.now = db.now.Add(20 * time.Microsecond)
	if db.isCompacted { // a tombstone without its delete event has only its timestamp
		db.now = db.now.Add(time.Millisecond)
	}
	processed := column{"ts_ms", typed("int64"), fmt.Sprint(db.now.UnixMilli())}
	if db.hasMicro {
		processed = column{"ts_us", typed("int64"), fmt.Sprint(db.now.UnixMicro())}
	}
	value := wrapped(e.after, column{"op", typed("string"), `"` + e.op + `"`}, column{"source", typed("struct"), e.source}, processed)
	db.produce(e.key, []byte(value))
	if e.op == "d" && db.hasTombstones {
		db.produce(e.key, nil)
	}
}

func (db *database) produce(key string, value []byte) {
	p := &db.partitions[crc32.ChecksumIEEE([]byte(key))%uint32(len(db.partitions))]
	if db.isCompacted && db.IntN(2) == 0 {
		*p = slices.DeleteFunc(*p, func(r sentRecord) bool { return string(r.key) == key })
	}
	*p = append(*p, sentRecord{[]byte(key), value, db.now})
}

// deliver empties the partitions in a random interleaving.
func (db *database) deliver(d *streamtest.Driver) {
	for slices.ContainsFunc(db.partitions, func(p []sentRecord) bool { return len(p) > 0 }) {
		p := db.IntN(len(db.partitions))
		n := db.IntN(len(db.partitions[p]) + 1)
		for _, r := range db.partitions[p][:n] {
			d.SendBytes("db.t", p, r.key, r.value, r.at)
		}
		db.partitions[p] = db.partitions[p][n:]
	}
}

func TestGeneratedMigrationsKeepTheTableEqualToItsSource(t *testing.T) {
	type accountRow struct {
		Amount float64
		Exact  *big.Rat
		Active bool
		Opened time.Time
	}
	for seed := range uint64(tier.Cases(40)) {
		t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) {
			db, top := newDatabase(seed), stream.New("app")
			debezium.Table[int64, accountRow](top, "db.t")
			d := streamtest.New(t, top, streamtest.Partitions(maxPartitions), streamtest.Seed(seed),
				streamtest.CommitEvery(1+db.IntN(5)), streamtest.CrashEvery(30+db.IntN(60)))
			for range 3 {
				for range 40 {
					db.step()
				}
				if db.IntN(4) == 0 {
					d.Backlog(func() { db.deliver(d) })
				} else {
					db.deliver(d)
				}
				d.Sleep(time.Millisecond) // commits, so that the last records pass the repartition topic
				if db.IntN(3) == 0 {
					d.Restore(top)
				}
				got := map[int64]account{}
				for id, r := range d.Store[int64, accountRow]("db.t") {
					nearest, _ := r.Exact.Float64()
					require.Equal(t, nearest, r.Amount)
					cents := new(big.Rat).Mul(r.Exact, big.NewRat(100, 1))
					require.True(t, cents.IsInt())
					got[id] = account{cents.Num().Int64(), r.Opened.Unix() / 86400, r.Active}
				}
				require.Equal(t, db.rows, got)
			}
		})
	}
}
