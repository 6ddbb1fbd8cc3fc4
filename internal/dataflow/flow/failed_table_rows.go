package flow

import (
	"encoding/json"
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/window"
)

// headerMarks is the last header of a stored table row that has failure marks or GroupMarks. Its value is a JSON array.
const headerMarks = "weir.failed"

// A failureMark records that the function of a derived table failed for a key. A derived table has no store and
// recomputes its old rows, so once the function is fixed, it would otherwise retract a row that it never emitted.
// The mark is stored on the rows that the operator derives from. A row has at most one mark per operator.
type failureMark struct {
	Table  string      `json:"table"`
	Site   FailureSite `json:"site"`
	Record string      `json:"record,omitempty"` // the record that failed, as long as it is the last to have written the row
}

// A MarkStore gives access to the row headers of a stored table. Errors fail the task.
type MarkStore interface {
	// RowHeaders returns the stored headers of a row, including its marks.
	RowHeaders(c *Context, key []byte) (headers []kgo.RecordHeader, exists bool)
	// SetRowHeaders replaces the stored headers of an existing row.
	SetRowHeaders(c *Context, key []byte, headers []kgo.RecordHeader)
}

// A MarkRouter identifies the operators of derived tables across edits of the topology.
type MarkRouter interface {
	// StoredTables returns the stored tables from which node derives its rows.
	StoredTables(node int) []int
	// MarkSite describes a node that derives from table.
	MarkSite(table, node int) FailureSite
	// MarkedNode is the inverse of MarkSite, given the table's name. It returns -1 if there is no such node.
	MarkedNode(table string, site FailureSite) int
}

// markState is a task's state for failure marks.
type markState struct {
	stores map[int]MarkStore
	nodes  map[string]int // cached results of MarkedNode

	// Operators read all rows that they derive from before they ask for a mark, so other keys need no lookup.
	seen bool
	key  string // of the last marked row that was read

	// Operators downstream of ByWindow have no key in the encoding of the window store; see SelectWindowedRow.
	window    window.Span
	windowKey []byte

	replaced   []failureMark   // of the old row of the current change
	outer      [][]failureMark // of the changes that have caused it
	evaluating bool            // a failure of the running function will be marked
}

// StoreMarks registers the store of the table at node.
func (t *Env) StoreMarks(node int, s MarkStore) {
	if t.marks.stores == nil {
		t.marks.stores, t.marks.nodes = map[int]MarkStore{}, map[string]int{}
	}
	t.marks.stores[node] = s
}

// HasMarks reports whether the headers of a stored row include marks of either kind.
func HasMarks(headers []kgo.RecordHeader) bool {
	return len(headers) > 0 && headers[len(headers)-1].Key == headerMarks
}

// HasFailureMarks reports whether those are failure marks.
func HasFailureMarks(headers []kgo.RecordHeader) bool {
	return HasMarks(headers) && groupEntries(headers) == nil
}

// WithoutMarks returns the headers of a stored row as applications see them.
func WithoutMarks(headers []kgo.RecordHeader) []kgo.RecordHeader {
	if HasMarks(headers) {
		return slices.Clip(headers[:len(headers)-1])
	}
	return headers
}

// NoteMarks records that a row with failure marks was read.
func (c *Context) NoteMarks(key []byte) { c.Env.marks.seen, c.Env.marks.key = true, string(key) }

// SelectWindowedRow notes the row of a windowed table that is being changed or looked up. Marks in window stores refer to it.
func (c *Context) SelectWindowedRow(w window.Span, key []byte) {
	s := &c.Env.marks
	s.window, s.windowKey = w, append(s.windowKey[:0], key...)
}

// WindowedRow returns the arguments of the last SelectWindowedRow.
func (c *Context) WindowedRow() (window.Span, []byte) {
	return c.Env.marks.window, c.Env.marks.windowKey
}

// BeginMarkedChange makes the marks of a replaced row visible until EndMarkedChange.
func (c *Context) BeginMarkedChange(key []byte, old []kgo.RecordHeader) {
	c.NoteMarks(key)
	s := &c.Env.marks
	s.outer, s.replaced = append(s.outer, s.replaced), c.decodeMarks(old)
}

// EndMarkedChange keeps the marks of the operators that the change did not reach.
func (c *Context) EndMarkedChange(key []byte) {
	for _, m := range c.Env.marks.replaced {
		if node := c.markedNode(m); node >= 0 {
			c.mark(node, key, "")
		}
	}
	s, last := &c.Env.marks, len(c.Env.marks.outer)-1
	s.replaced, s.outer = s.outer[last], s.outer[:last]
}

// IsMarked reports whether the function of node failed for the current row of key.
func (c *Context) IsMarked(node int32, key []byte) bool {
	return c.Env.marks.seen && c.findMark(int(node), key, false)
}

// TakeMark reports whether the function of node failed for the old row of the current change, and removes the mark.
func (c *Context) TakeMark(node int32) bool {
	return c.Env.marks.seen && c.findMark(int(node), c.RawKey, true)
}

// BeginRow precedes the call of a table function for the new row of the current change.
func (c *Context) BeginRow() { c.Env.marks.evaluating = true }

// EndRow follows that call, and marks the row unless the call succeeded.
func (c *Context) EndRow(node int32, ok bool) {
	if c.Env.marks.evaluating = false; !ok {
		c.mark(int(node), c.RawKey, c.recordID())
	}
}

// MarkedByRecord reports whether the current record redrives the failure that marked a row of key, and no later record
// has written the row of table.
func (c *Context) MarkedByRecord(table int, key []byte) bool {
	headers, _ := c.Env.marks.stores[table].RowHeaders(c, key)
	id := c.recordID()
	return id != "" && slices.ContainsFunc(c.decodeMarks(headers), func(m failureMark) bool { return m.Record == id })
}

func (c *Context) recordID() string {
	if c.Source == nil {
		return ""
	}
	return fmt.Sprintf("%s %d %d %d", idOf(c.Source, ""), c.Part, c.Via, c.Pair)
}

func (c *Context) findMark(node int, key []byte, remove bool) bool {
	s := &c.Env.marks
	if s.key != string(key) && s.key != string(s.windowKey) {
		return false
	}
	ofNode := func(m failureMark) bool { return c.markedNode(m) == node }
	found := slices.ContainsFunc(s.replaced, ofNode)
	if remove {
		s.replaced = slices.DeleteFunc(s.replaced, ofNode)
	}
	for _, table := range c.markTables(node) {
		headers, _ := s.stores[table].RowHeaders(c, key)
		if marks := c.decodeMarks(headers); slices.ContainsFunc(marks, ofNode) {
			if found = true; remove {
				s.stores[table].SetRowHeaders(c, key, withMarks(headers, slices.DeleteFunc(marks, ofNode)))
			}
		}
	}
	return found
}

// mark puts a mark on each row from which node derives the row of key.
func (c *Context) mark(node int, key []byte, record string) {
	for _, table := range c.markTables(node) {
		if b := c.Env.Backfill; b != nil && b.Copied[table] {
			c.failUnmarked(table, node, key)
		}
		store := c.Env.marks.stores[table]
		headers, exists := store.RowHeaders(c, key)
		marks := c.decodeMarks(headers)
		if exists && c.Err == nil && !slices.ContainsFunc(marks, func(m failureMark) bool { return c.markedNode(m) == node }) {
			marks = append(marks, failureMark{c.Env.Names[table], c.Env.Router.MarkSite(table, node), record})
			store.SetRowHeaders(c, key, withMarks(headers, marks))
		}
	}
}

func (c *Context) markTables(node int) []int {
	if c.Env.Router == nil {
		return nil
	}
	return slices.DeleteFunc(c.Env.Router.StoredTables(node), func(table int) bool { return c.Env.marks.stores[table] == nil })
}

func (c *Context) markedNode(m failureMark) int {
	if c.Env.Router == nil || c.Env.marks.nodes == nil || m.Site.App != c.Env.owner() {
		return -1
	}
	id := m.Table + m.Site.Encode()
	node, ok := c.Env.marks.nodes[id]
	if !ok {
		if node = c.Env.Router.MarkedNode(m.Table, m.Site); node < 0 {
			c.Env.Log.Warn("an operator that failed to process some table rows is no longer in the topology; if the operator "+
				"was replaced, the aggregates downstream can become wrong: declare a backfill of the table and of those aggregates, "+
				"and run streamrun deploy", "table", m.Table, "operator", m.Site.Operator)
		}
		if len(c.Env.marks.nodes) < maxCachedMarks {
			c.Env.marks.nodes[id] = node
		}
	}
	return node
}

const maxCachedMarks = 1024

func (c *Context) decodeMarks(headers []kgo.RecordHeader) (marks []failureMark) {
	if !HasFailureMarks(headers) {
		return nil
	}
	if err := json.Unmarshal(headers[len(headers)-1].Value, &marks); err != nil {
		c.Env.Log.Warn("ignoring invalid JSON in the header that records which operators failed on a table row; the row now "+
			"counts as processed, so if an aggregate downstream is wrong, declare a backfill of the table and of that aggregate",
			"header", headerMarks, "record", c.Where(), "error", err)
		return nil
	}
	return marks
}

func withMarks(headers []kgo.RecordHeader, marks []failureMark) []kgo.RecordHeader {
	if headers = WithoutMarks(headers); len(marks) == 0 {
		return headers
	}
	value, _ := json.Marshal(marks) // strings and integers cannot fail
	return append(slices.Clip(headers), kgo.RecordHeader{Key: headerMarks, Value: value})
}
