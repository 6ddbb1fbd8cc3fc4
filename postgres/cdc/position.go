package cdc

import (
	"encoding/json"
	"slices"
	"time"

	"github.com/weirstream/weir/internal/runtime/ingest"
)

// The formats in which the sources write their positions. A number increases if a reader of the previous one would lose changes, or
// publish wrong ones.
const (
	outboxFormat = 1
	tablesFormat = 3
	// columnsFormat replaces tablesFormat once position.Columns has omitted a column.
	columnsFormat = 4
)

// maxTablesBytes limits catalogState. It leaves room for what suspensions, copies and removals add, which cannot be refused.
const maxTablesBytes = ingest.MaxPosition / 2

// position describes what is in Kafka. It commits together with the records, and its JSON form is a stored format.
type position struct {
	Format   int    `json:"format"`
	System   string `json:"system"` // the cluster's system identifier
	Timeline uint32 `json:"timeline"`
	Slot     string `json:"slot"`
	Client   string `json:"client"` // in the application_name of all instances, so that they recognize each other's connections

	point     // all changes before it are in Kafka, except for the topics in Behind
	Stops int `json:"stops,omitempty"` // see session.next

	Checked uint32 `json:"checked,omitempty"` // the last inspection saw all transactions with lower IDs; 0 if unknown

	Publication uint32 `json:"publication,omitempty"` // see publication.version; 0 if unknown

	// Truncates acts as Debezium.Truncates. See position.upgrade.
	Truncates bool `json:"truncates,omitempty"`

	Outbox *outboxState `json:"outbox,omitempty"`

	Behind  map[string]*topicPoint `json:"behind,omitempty"`  // by topic
	Cursors map[uint32][]string    `json:"cursors,omitempty"` // by OID: the last key that an unfinished copy has written, as text

	catalogState
	encodedTables []byte // of catalogState
}

// catalogState can take megabytes, and rarely changes. It comes last, so that Ingest does not write it with each batch. Call tablesChanged
// after each change.
type catalogState struct {
	Excluded map[uint32][]exclusion `json:"excluded,omitempty"` // by OID
	Layouts  map[uint32]layoutRange `json:"layouts,omitempty"`  // by OID
	Drifts   map[string]drift       `json:"drifts,omitempty"`   // by topic
	Columns  map[string][]string    `json:"columns,omitempty"`  // by topic, unless it gets all; see tablehooks.Host.Declared
	Departed []departure            `json:"departed,omitempty"`
	Tables   map[uint32]*tableState `json:"tables,omitempty"` // by OID
}

// topicPoint is the point of a topic that is suspended, or is catching up after a suspension. The tables of a topic share it, so that
// their changes stay in commit order.
type topicPoint struct {
	point
	suspended bool // not stored: each session finds out whether the cause remains
}

// tableState is the part of the position that belongs to one table.
type tableState struct {
	Topic      string   `json:"t"`
	Key        []string `json:"k"`           // names of the key columns, as the log last gave them; none without a key
	KeyNumbers []int    `json:"n"`           // their attnums, which survive a rename
	KeyForms   []string `json:"f,omitempty"` // see keyColumn.form
	Attachment string   `json:"a,omitempty"` // see table.Attachment
	Membership uint32   `json:"m"`           // see table.Membership

	// In the next two groups of fields, zero can mean unknown until the table has been inspected.
	Root    uint32 `json:"r,omitempty"` // see table.Root
	Shape   uint32 `json:"s,omitempty"` // see table.shape
	File    uint32 `json:"d,omitempty"` // see table.File
	Altered uint32 `json:"x,omitempty"` // see table.Altered

	Width      int                  `json:"w,omitempty"`  // see layout.Width
	Values     uint32               `json:"v,omitempty"`  // see table.valueForms
	KeyAltered uint32               `json:"kx,omitempty"` // see index.altered
	KeyIndex   uint32               `json:"ki,omitempty"` // see index.OID
	Parts      map[uint32]partState `json:"ps,omitempty"` // of a partitioned table, by OID
	Checked    *uint32              `json:"c,omitempty"`  // position.Checked of this state, while a problem prevents its update

	Labels   map[uint32]string `json:"e,omitempty"`   // the enumForm of each column type that has labels
	Renamed  []string          `json:"rk,omitempty"`  // the names of the key columns in the catalog, if they differ from Key
	Encoding string            `json:"enc,omitempty"` // see table.encoding
	// KeyFields are the names in a key of Debezium's format. They survive a rename, so that later records replace earlier ones.
	KeyFields []string `json:"kf,omitempty"`

	Copy copyMode `json:"copy,omitempty"`

	Removed lsn    `json:"removed,omitempty"` // set when the table has left the topic, which gets no changes of it after this
	MovedBy uint32 `json:"moved,omitempty"`   // the transaction that attached or detached it, if that gave it another topic

	formerTableState
}

// knowsDefinition reports whether Root, Shape, File and Altered are known.
func (s *tableState) knowsDefinition() bool { return s.Shape != 0 }

// copyMode says whether a table still needs a snapshot.
type copyMode string

const (
	copied copyMode = ""
	// In firstCopy, Kafka has the keys up to the cursor and nothing else. Changes of other keys are left to the snapshot.
	firstCopy copyMode = "first"
	// In repeatCopy, Kafka may have any key, so all changes are written, and the snapshot repeats current rows.
	repeatCopy copyMode = "repeat"
)

// outboxState is the part of the position that belongs to the outbox.
type outboxState struct {
	Drained    bool   `json:"drained"`    // the events that the log may lack have been copied from the table
	Membership uint32 `json:"membership"` // see table.Membership

	// The events of the last batch, which may still be in the table. All earlier ones have been deleted.
	Seqs   []byte    `json:"seqs,omitempty"`  // see encodeSeqs
	Newest time.Time `json:"newest,omitzero"` // their greatest created_at
}

// isValid reports whether s, which may be nil, can be encoded. JSON decodes some times that it does not encode.
func (s *outboxState) isValid() bool {
	_, err := json.Marshal(s)
	return err == nil
}

// decodePosition decodes the position of a source with the given options.
func decodePosition(data []byte, options *Options) (p position, err error) {
	if err := json.Unmarshal(data, &p); err != nil || p.Format < 1 || hasNil(p.Tables) || hasNil(p.Behind) || !p.Outbox.isValid() {
		return p, stop("the position in Kafka was not written by package cdc; give each source its own Config.ID")
	}
	if p.Format > columnsFormat {
		return p, stop("the position in Kafka has format %d, which needs a later version of Weir", p.Format)
	}
	p.upgrade(options)
	return p, nil
}

func hasNil[K comparable, V any](m map[K]*V) bool {
	for _, v := range m {
		if v == nil {
			return true
		}
	}
	return false
}

func (p *position) tablesChanged() { p.encodedTables = nil }

func (p *position) encode() (data []byte, err error) {
	start := *p
	start.catalogState = catalogState{}
	if data, err = json.Marshal(&start); err != nil || len(p.Tables)+len(p.Excluded)+len(p.Drifts)+len(p.Columns)+len(p.Departed) == 0 {
		return data, err
	}
	tables, err := p.encodeTables()
	if err != nil {
		return nil, err
	}
	return slices.Concat(data[:len(data)-1], []byte(","), tables[1:]), nil
}

func (p *position) encodeTables() (_ []byte, err error) {
	if p.encodedTables == nil {
		p.encodedTables, err = json.Marshal(&p.catalogState)
	}
	return p.encodedTables, err
}

// of returns the point up to which a topic has all changes.
func (p *position) of(topic string) point {
	if behind := p.Behind[topic]; behind != nil {
		return behind.point
	}
	return p.point
}

// resumeAt returns the point from which the log must be read for the topics that are not suspended.
func (p *position) resumeAt() point {
	first := p.point
	for _, behind := range p.Behind {
		if !behind.suspended && behind.compare(first) < 0 {
			first = behind.point
		}
	}
	return first
}

// retained returns the LSN from which the server must keep its log.
func (p *position) retained() lsn {
	first := p.LSN
	for _, behind := range p.Behind {
		first = min(first, behind.LSN)
	}
	return first
}

// advance records that the log has been read from resumeAt to the point at.
func (p *position) advance(at point) {
	p.point.advance(at)
	for topic, behind := range p.Behind {
		if behind.suspended {
			continue
		}
		if behind.advance(at); behind.compare(p.point) >= 0 {
			delete(p.Behind, topic)
		}
	}
}

// suspend keeps a topic at its current point.
func (p *position) suspend(topic string) {
	if p.Behind == nil {
		p.Behind = map[string]*topicPoint{}
	}
	p.Behind[topic] = &topicPoint{p.of(topic), true}
}

func (p *position) isSuspended(topic string) bool {
	return p.Behind[topic] != nil && p.Behind[topic].suspended
}

func (p *position) setCursor(oid uint32, key []string) {
	if p.Cursors == nil {
		p.Cursors = map[uint32][]string{}
	}
	p.Cursors[oid] = slices.Clone(key)
}

// setCopy starts or ends the copy of a table.
func (p *position) setCopy(oid uint32, mode copyMode) {
	p.Tables[oid].Copy = mode
	delete(p.Cursors, oid)
	p.tablesChanged()
}

func (p *position) setDrift(topic string, d drift) {
	if p.Drifts == nil {
		p.Drifts = map[string]drift{}
	}
	p.Drifts[topic] = d
	p.tablesChanged()
}

func (p *position) forget(oid uint32) {
	delete(p.Tables, oid)
	delete(p.Cursors, oid)
	p.tablesChanged()
}

// followsLog reports whether changes of a table can concern rows in Kafka. If not, the table is ignored or unusable, or has yet to be
// found by inspect, or a snapshot will include the changes.
func (p *position) followsLog(oid uint32) bool {
	state := p.Tables[oid]
	return state != nil && (state.Copy != firstCopy || p.Cursors[oid] != nil)
}
