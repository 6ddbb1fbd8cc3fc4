package debezium

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"encoding/json"
	"math"
	"strconv"

	"github.com/weirstream/weir/serde"
)

// A position places a record among those of its key. Log, Committed and Processed are zero if the record does not say, as for a tombstone.
// The tags are part of the state format.
type position struct {
	Partition int32  `msgpack:"p"`
	Sent      int64  `msgpack:"s"` // the record's timestamp, in ms
	Processed int64  `msgpack:"t"` // by the connector's clock, in µs
	Committed int64  `msgpack:"c"` // by the database's clock, in ms
	Log       string `msgpack:"l"` // sorts like the database's log
}

// precedes reports whether a record is older than one that has arrived before it.
//
// No single field can tell. A log starts again after a failover of MySQL or a move to a new database, and an incremental snapshot has no
// place in it. Clocks have ties and steps, and a connector that restarts processes old changes again. So the majority decides.
func (p position) precedes(arrived position, isRedriven bool) bool {
	byLog, byDatabase := compareKnown(p.Log, arrived.Log), compareKnown(p.Committed, arrived.Committed)
	byConnector := cmp.Or(compareKnown(p.Processed, arrived.Processed), cmp.Compare(p.Sent, arrived.Sent))
	if p.Partition == arrived.Partition && !isRedriven { // its order is right, unless another tool has written an old event again
		return byLog < 0 && byConnector < 0 && byDatabase <= 0
	}
	return cmp.Or(byLog+byDatabase+byConnector, byLog, byConnector) < 0
}

func compareKnown[T cmp.Ordered](a, b T) int {
	var unknown T
	if a == unknown || b == unknown {
		return 0
	}
	return cmp.Compare(a, b)
}

// source is the metadata of an event. Connectors disagree on whether a field is a number or a string.
type source struct {
	Millis json.RawMessage `json:"ts_ms"`

	// PostgreSQL. The LSNs of concurrent transactions interleave, but a row's lock keeps those of its changes in order.
	LSN json.RawMessage `json:"lsn"`

	// MySQL and MariaDB.
	File json.RawMessage `json:"file"`
	Pos  json.RawMessage `json:"pos"`
	Row  json.RawMessage `json:"row"`

	// SQL Server.
	CommitLSN json.RawMessage `json:"commit_lsn"`
	ChangeLSN json.RawMessage `json:"change_lsn"`

	// Oracle.
	SCN json.RawMessage `json:"scn"`
}

var sources = serde.JSON[source]()

// positionOf reads the fields source, ts_ms and ts_us of an event. A transform may have removed or rewritten each, which is no error.
func positionOf(metadata, millis, micros []byte) position {
	p := position{Processed: cmp.Or(integerOrZero(micros), 1000*integerOrZero(millis))}
	if !bytes.HasPrefix(metadata, []byte("{")) {
		return p
	}
	if s, err := sources.Decode(metadata); err == nil {
		fileNumber := s.File[bytes.LastIndexByte(s.File, '.')+1:]
		p.Log = cmp.Or(sortKey(s.LSN), sortKey(fileNumber, s.Pos, s.Row), sortKey(s.CommitLSN, s.ChangeLSN), sortKey(s.SCN))
		p.Committed = integerOrZero(s.Millis)
	}
	return p
}

func integerOrZero(text []byte) int64 {
	if len(text) == 0 { // saves the allocation of an error
		return 0
	}
	n, _ := strconv.ParseInt(string(text), 10, 64)
	return n
}

// sortKey joins numerals, up to the first that is missing. Each follows its length, so that 9 sorts before 10.
func sortKey(numerals ...[]byte) string {
	var key []byte
	for _, numeral := range numerals {
		digits := bytes.Trim(numeral, `"`)
		if len(digits) == 0 || len(digits) > math.MaxInt8 || string(digits) == "null" {
			break
		}
		key = append(append(key, byte(len(digits))), digits...)
	}
	return string(key)
}

// positionHeader carries a position through the repartition topic, whose values are plain rows or tombstones.
const positionHeader = "debezium-position"

func (p position) encode() []byte {
	numbers := [...]int64{int64(p.Partition), p.Sent, p.Processed, p.Committed}
	out := make([]byte, 0, len(numbers)*binary.MaxVarintLen64+len(p.Log))
	for _, n := range numbers {
		out = binary.AppendVarint(out, n)
	}
	return append(out, p.Log...)
}

func decodePosition(src []byte) (_ position, ok bool) {
	var numbers [4]int64
	for i := range numbers {
		n, size := binary.Varint(src)
		if size <= 0 {
			return position{}, false
		}
		numbers[i], src = n, src[size:]
	}
	return position{int32(numbers[0]), numbers[1], numbers[2], numbers[3], string(src)}, true
}
