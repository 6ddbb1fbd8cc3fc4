package flow

import (
	"bytes"
	"encoding/binary"
	"encoding/hex"
	"fmt"
	"hash/crc32"
	"slices"

	"github.com/twmb/franz-go/pkg/kgo"
)

// A grouped table retracts a row by running the functions between the stored table and the GroupBy on it again. If a release has changed
// one, the row can leave a group that it never joined, or stay in one for ever. Go functions cannot be compared, so each row stores a hash
// of the group that it has joined, and its next change compares that with the group that it leaves. Values are not hashed, because they
// can differ in fields that no aggregate reads.
//
// A difference is certain evidence, so a hash must be absent wherever it could be outdated:
//   - It shares its header with the failure marks, which every write of the row replaces.
//   - It has the ID of its Grouping, which changes when a backfill computes the aggregates again from the same rows.
//   - A row has none after a failure or a redrive, since those reach only some operators.
//
// The header has one entry per Grouping between groupsBegin and groupsEnd: the ID and the hash, in hexadecimal.
const (
	groupsBegin, groupsEnd = `[{"g":"`, `"}]`
	groupingIDLen          = 8
	groupEntryLen          = groupingIDLen + 4
)

// A GroupHash stands for the key of a group. It is 0 for a row that has none.
type GroupHash uint16

// HashGroup hashes an encoded key.
func HashGroup(key []byte) GroupHash { return GroupHash(crc32.ChecksumIEEE(key)%0xffff + 1) }

// A Grouping is a GroupBy whose input derives from the rows of one stored table.
type Grouping struct {
	Table, Node int
	ID          uint32
	// Refuse returns the error that stops the job.
	Refuse func(cause string) error

	Left, Joined GroupHash // by the current change of Table; set by the operator at Node
}

// GroupingID identifies the present contents of some stores, given by the names in Filled.Names.
func (h History) GroupingID(stores []string) uint32 {
	var text []byte
	for _, name := range stores {
		filled := ""
		for i, e := range h {
			if e.Filled != nil && slices.Contains(e.Filled.Names, name) {
				filled = fmt.Sprint(e.ID, e.BeganMs)
			} else if i == 0 { // a backfill may be among the epochs that the history has dropped
				filled = e.Previous
			}
		}
		text = fmt.Appendln(text, name, filled)
	}
	return crc32.ChecksumIEEE(text)
}

// GroupingAt returns the Grouping of an operator, or nil.
func (t *Env) GroupingAt(node int) *Grouping {
	if i := slices.IndexFunc(t.Groupings, func(g *Grouping) bool { return g.Node == node }); i >= 0 {
		return t.Groupings[i]
	}
	return nil
}

func (g *Grouping) appendEntry(dst []byte, group GroupHash) []byte {
	var entry [groupEntryLen / 2]byte
	binary.BigEndian.PutUint32(entry[:], g.ID)
	binary.BigEndian.PutUint16(entry[groupingIDLen/2:], uint16(group))
	return hex.AppendEncode(dst, entry[:])
}

// groupEntries returns the entries in the headers of a stored row, or nil.
func groupEntries(headers []kgo.RecordHeader) []byte {
	if HasMarks(headers) {
		if entries, ok := bytes.CutPrefix(headers[len(headers)-1].Value, []byte(groupsBegin)); ok {
			return entries
		}
	}
	return nil
}

// GroupMarks checks and writes the group hashes of one table's rows.
type GroupMarks struct {
	groupings []*Grouping
	shared    map[string][]kgo.RecordHeader
	scratch   []byte
}

// GroupMarks returns nil if the table feeds no Grouping.
func (t *Env) GroupMarks(table int) *GroupMarks {
	own := slices.DeleteFunc(slices.Clone(t.Groupings), func(g *Grouping) bool { return g.Table != table })
	if len(own) == 0 {
		return nil
	}
	return &GroupMarks{groupings: own, shared: map[string][]kgo.RecordHeader{}}
}

// Begin precedes each change of the table.
func (m *GroupMarks) Begin() {
	for _, g := range m.groupings {
		g.Left, g.Joined = 0, 0
	}
}

// End follows the change. It fails the task if the row has left another group than its old headers name. Otherwise it returns the new
// headers with the groups that the row has joined.
func (m *GroupMarks) End(c *Context, key []byte, old, headers []kgo.RecordHeader) []kgo.RecordHeader {
	isComplete := c.Err == nil && c.Route() == nil
	if isComplete {
		m.check(c, key, groupEntries(old))
	}
	if HasFailureMarks(headers) {
		return headers
	}
	if headers = WithoutMarks(headers); !isComplete {
		return headers
	}
	m.scratch = append(m.scratch[:0], groupsBegin...)
	for _, g := range m.groupings {
		m.scratch = g.appendEntry(m.scratch, g.Joined)
	}
	m.scratch = append(m.scratch, groupsEnd...)
	if len(headers) == 0 {
		return m.share(m.scratch)
	}
	return slices.Concat(headers, m.share(m.scratch))
}

// share returns headers that consist of one mark. The rows of a group share them, because a copy in each cached row would slow down the
// garbage collector and every commit.
func (m *GroupMarks) share(value []byte) []kgo.RecordHeader {
	headers, ok := m.shared[string(value)]
	if !ok {
		if headers = []kgo.RecordHeader{{Key: headerMarks, Value: bytes.Clone(value)}}; len(m.shared) < maxCachedMarks {
			m.shared[string(value)] = headers
		}
	}
	return headers
}

func (m *GroupMarks) check(c *Context, key, entries []byte) {
	for ; len(entries) >= groupEntryLen; entries = entries[groupEntryLen:] {
		for _, g := range m.groupings {
			m.scratch = g.appendEntry(m.scratch[:0], g.Left)
			if bytes.HasPrefix(entries, m.scratch[:groupingIDLen]) && !bytes.HasPrefix(entries, m.scratch) {
				c.Fail(g.Refuse(fmt.Sprintf("the stored row with key %s of table %s is now grouped or filtered differently than when it was "+
					"written (found at %s)", Text(key), c.Env.Names[g.Table], c.Where())))
			}
		}
	}
}
