package cdc

import (
	"bytes"
	"encoding/binary"
	"time"
)

// This file decodes version 1 of the pgoutput protocol ("Logical Replication Message Formats" in PostgreSQL's manual). Values point
// into the message, so that a change costs no allocation.

// postgresEpoch is 2000-01-01 in Unix microseconds.
const postgresEpoch = 946_684_800_000_000

// Kinds of change.
const (
	insertMessage   = 'I'
	updateMessage   = 'U'
	deleteMessage   = 'D'
	truncateMessage = 'T'
)

// transaction is the content of a Begin message.
type transaction struct {
	commit lsn // start of the commit record
	time   time.Time
	xid    uint32

	// From the Origin message of a transaction that was replicated to this server.
	origin    string
	originLSN lsn
}

// relation describes a table as it was at the time of the changes that follow.
type relation struct {
	oid      uint32
	schema   string
	name     string // with the schema
	identity byte   // pg_class.relreplident
	columns  []column
}

type column struct {
	Name     string
	Type     uint32
	Modifier int32
	excluded bool // values omit it; see tables_exclude.go

	// These fields come from the catalog.
	Number     int
	Collation  uint32
	Large      bool // its values can be stored out of line (TOAST)
	Filled     bool // it was added with a default, which the older rows have
	Unreadable bool // the user lacks SELECT on it

	// These fields come from the log.
	identifying bool   // part of the replica identity
	baseType    string // name of the built-in type behind a domain, if the log gives it
}

// change is an Insert, Update, Delete or Truncate message.
type change struct {
	kind      byte
	oid       uint32
	old, new  tuple // empty if absent
	truncated []uint32
	lsn       lsn   // of its record
	end       point // just after the change
}

type tuple struct {
	values    [][]byte // text; nil is NULL
	unchanged []int    // the columns whose values are omitted, because they are stored out of line (TOAST) and were not changed
}

// decoder reads the fields of a message. After reading past the end, it returns zeros and sets malformed.
type decoder struct {
	rest      []byte
	malformed bool
}

var zeros [8]byte

func (d *decoder) bytes(n int) []byte {
	if n < 0 || n > len(d.rest) {
		d.rest, d.malformed = nil, true
		return zeros[:]
	}
	b := d.rest[:n:n]
	d.rest = d.rest[n:]
	return b
}

func (d *decoder) byte() byte     { return d.bytes(1)[0] }
func (d *decoder) count() int     { return int(binary.BigEndian.Uint16(d.bytes(2))) }
func (d *decoder) uint32() uint32 { return binary.BigEndian.Uint32(d.bytes(4)) }
func (d *decoder) uint64() uint64 { return binary.BigEndian.Uint64(d.bytes(8)) }

func (d *decoder) string() string {
	text := string(d.bytes(bytes.IndexByte(d.rest, 0)))
	d.byte()
	return text
}

func (d *decoder) begin() transaction {
	return transaction{commit: lsn(d.uint64()), time: time.UnixMicro(int64(d.uint64()) + postgresEpoch), xid: d.uint32()}
}

// commit returns the end of the commit record.
func (d *decoder) commit() lsn {
	d.bytes(1 + 8) // flags, start of the record
	return lsn(d.uint64())
}

// relation decodes a Relation message. baseTypes holds the content of the preceding Type messages.
func (d *decoder) relation(baseTypes map[uint32]string) *relation {
	r := &relation{oid: d.uint32(), schema: d.string()}
	r.name = r.schema + "." + d.string()
	r.identity = d.byte()
	for n := d.count(); n > 0 && !d.malformed; n-- {
		c := column{identifying: d.byte()&1 != 0, Name: d.string(), Type: d.uint32(), Modifier: int32(d.uint32())}
		c.baseType = baseTypes[c.Type]
		r.columns = append(r.columns, c)
	}
	return r
}

// change decodes a message into c, reusing its slices.
func (d *decoder) change(kind byte, c *change) {
	c.kind, c.truncated = kind, c.truncated[:0]
	c.old.reset()
	c.new.reset()
	if kind == truncateMessage {
		n := d.uint32()
		d.byte() // options
		for ; n > 0 && !d.malformed; n-- {
			c.truncated = append(c.truncated, d.uint32())
		}
		return
	}
	c.oid = d.uint32()
	tag := d.byte()
	if tag == 'K' || tag == 'O' { // the old key, or the whole old row
		d.tuple(&c.old)
		if kind == deleteMessage {
			return
		}
		tag = d.byte()
	}
	d.tuple(&c.new)
	d.malformed = d.malformed || tag != 'N' || kind == deleteMessage
}

func (t *tuple) reset() { t.values, t.unchanged = t.values[:0], t.unchanged[:0] }

func (d *decoder) tuple(t *tuple) {
	for i, n := 0, d.count(); i < n && !d.malformed; i++ {
		var value []byte
		switch d.byte() {
		case 't':
			value = d.bytes(int(d.uint32()))
		case 'u':
			t.unchanged = append(t.unchanged, i)
		case 'n':
		default:
			d.malformed = true
		}
		t.values = append(t.values, value)
	}
}
