package graph

import (
	"reflect"
	"slices"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/internal/data/shape"
	"github.com/weirstream/weir/internal/data/windowdef"
	"github.com/weirstream/weir/internal/store"
)

// RowAccess declares how savepoints read, convert and move the rows of a store, or the records of a repartition topic. It is
// complete after Build. Both ends of a repartition topic have the same Key, Wrapper and Values.
type RowAccess struct {
	Keys    RowKeys  // stores only
	Wrapper Wrapper  // what the engine stores around the user's values
	Tagged  bool     // each element of a list starts with the index of its cogrouped input in Values
	Key     *RowType // the record key; nil for a shared store
	ID      *RowType // Deduplicate only

	// Values lists the user types in the rows: left before right, and buffered inputs before the aggregate. It is empty if all values
	// are internal.
	Values []*RowType

	// The windows of a store that closes by time, with their grace period. Keys selects the field.
	Fixed   windowdef.Fixed    // WindowKeys: the windows or, for cumulative windows, their steps
	Growing *windowdef.Growing // nil unless the windows are cumulative
	Session windowdef.Session
	Slide   windowdef.Slide
	Wait    store.Wait
	Outer   [2]bool // the sides of a stream-stream join that emit their unmatched records

	ForeignJoin *ForeignJoin // set on the stores and repartition sources of a foreign-key join
	Ranking     *Ranking     // set on both stores of Top and Bottom

	// WindowSuffix is set on an operator that appends a window to its keys without moving records. It returns the suffix length.
	WindowSuffix func() int
	// PlaceRecord is set on a source. It returns the partition that producers must choose for a record with a key.
	PlaceRecord func(r *kgo.Record, partitions int32) (int32, error)
}

// RowKeys is the format of a store's row keys, which determines how its rows close and move.
type RowKeys uint8

// Row key formats. "len" is the uvarint length of the record key, and times take eight bytes.
const (
	UndeclaredKeys    RowKeys = iota
	PlainKeys                 // key
	DeduplicationKeys         // len, key, ID
	WindowKeys                // window start, key
	SessionKeys               // len, key, session start
	SlidingKeys               // len, key, time, [first window, [chunk]]
	JoinKeys                  // len, key, side, time, sequence number
	ProcessorKeys             // variable, 0, len, key, entry
	SentKeys                  // foreign-key join: one row per task
	SeenKeys                  // foreign-key join: the number of a left task
	EndOfRowKeys              // not a format: the upper bound
)

// A Wrapper is the encoding that the engine puts around user values.
type Wrapper uint8

// Wrappers, with the serde that defines each.
const (
	Unwrapped           Wrapper = iota
	HistoryWrapper              // store.historySerde
	JoinWrapper                 // operator.joinRecordSerde
	ListWrapper                 // operator.listSerde
	StepWrapper                 // operator.unfoldedSerde
	GroupWrapper                // operator.GroupSerde
	ChangeWrapper               // operator.ChangeSerde
	SubscriptionWrapper         // operator.SubscriptionSerde
	SubscriberWrapper           // operator.subscriberSerde
	ReportWrapper               // operator.ReportSerde
	ForeignRowWrapper           // operator.ForeignRowSerde
	OptionalWrapper             // operator.OptionalSerde
)

// ForeignJoin holds the node IDs of the stores of one foreign-key join.
type ForeignJoin struct{ Sent, Subscribers, Result int }

// Ranking holds the node IDs of the stores of one Top or Bottom: the rows of all groups in order, and the table of the first ones.
type Ranking struct {
	Rows, Result int
	Order        string // the direction, the number of rows and the encodings that they are sorted by; it is stored
}

// RankedRowsSuffix is appended to the name and the operation of a ranking's result for its other store.
const RankedRowsSuffix = "-rows"

// A RowType is a user type in a store or repartition topic.
type RowType struct {
	// Part is unique among a node's Values and stable between releases. It is "" for the value of a row, "left" or "right" in a join,
	// "input" or "input0", "input1", ... for buffered values of an aggregation, or the name of a state variable.
	Part string
	Type reflect.Type
	// Open returns the codec. It is slow, and fails only for a topology that Build rejects.
	Open func() (RowCodec, error)
	// Shape describes the fields for the inventory. It is zero for a topology that Build rejects.
	Shape func() shape.Shape

	Entry *RowType // the key of a map or series
	// RecordKey maps the encoded key of a task-scoped map's entry to the encoded record key whose task holds it. It may be nil.
	RecordKey func(entry []byte) ([]byte, error)
}

// A RowCodec is the serde of a RowType without its type parameter. It is safe for concurrent use.
type RowCodec struct {
	Serde  any
	Decode func(stored []byte) (any, error)
	Encode func(value any) ([]byte, error)
	Parse  func(text string, pointer any) error // as "streamrun get" and "state import" read keys and values
}

// Value returns the type of a part, or nil.
func (r *RowAccess) Value(part string) *RowType {
	if i := slices.IndexFunc(r.Values, func(v *RowType) bool { return v.Part == part }); i >= 0 {
		return r.Values[i]
	}
	return nil
}

// KeyOwner returns the operator whose record keys decide which task holds the rows of store n: n itself or, for a shared store,
// its first processor.
func (p *Plan) KeyOwner(n *Node) *Node {
	if i := slices.IndexFunc(p.Nodes, func(user *Node) bool { return slices.Contains(user.SharedStores, n) }); i >= 0 {
		return p.Nodes[i]
	}
	return n
}

// KeySource returns the source whose partitioning the keys of a store follow, with its reader, and the length of the suffix that
// a store key has beyond that source's key.
func (p *Plan) KeySource(n *Node) (source *Node, reader *Reader, suffix int) {
	for n = p.KeyOwner(n); n.Reader == nil && n.Redeclared == nil; n = n.Parents[0] {
		if n.Rows.WindowSuffix != nil {
			suffix += n.Rows.WindowSuffix()
		}
	}
	if n.Redeclared != nil {
		return n.Parents[0], n.Redeclared, suffix
	}
	return n, n.Reader, suffix
}
