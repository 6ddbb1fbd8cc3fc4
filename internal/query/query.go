// Package query defines the requests and results of interactive queries, and executes them against local state stores.
//
// A store has one partition per task of its sub-topology. A [Holder] serves the partitions that one instance hosts. A
// [Router] finds the partition for a request and the instance that hosts it. Keys and values are serialized with the
// store's serdes; a [Codec] decodes them for clients that do not have the store's Go types.
package query

import (
	"context"
	"time"

	"github.com/weirstream/weir/internal/store"
	"github.com/weirstream/weir/window"
)

// Kind is the type of a query.
type Kind uint8

// Query kinds. The numeric values are sent between instances and must not change.
const (
	Get         Kind = iota // the row for Key; in a session store, all sessions of Key
	Range                   // rows with keys in [From, To), in byte order
	Windows                 // windows of Key that start in [Start, End), ordered by time
	All                     // windows of all keys that start in [Start, End), ordered by time and key
	Versions                // versions of Key that were valid during [Start, End), ordered by time
	Entries                 // entries in [From, To) of the processor state variable Piece, for Key
	TaskEntries             // entries in [From, To) of the task-scoped state variable Piece, from all tasks
	Values                  // the value of the processor state variable Piece for every record key
)

// Request is a query against one store. It is sent between instances of different versions, so the tags must not
// change.
type Request struct {
	Store string        `msgpack:"Store"`
	Kind  Kind          `msgpack:"Kind"`
	Key   []byte        `msgpack:"Key"`
	Piece string        `msgpack:"Piece"` // name of a processor state variable
	From  []byte        `msgpack:"From"`  // inclusive; nil means unbounded
	To    []byte        `msgpack:"To"`    // exclusive; nil means unbounded
	Start int64         `msgpack:"Start"` // Unix ms, inclusive
	End   int64         `msgpack:"End"`   // Unix ms, exclusive
	Limit int           `msgpack:"Limit"` // maximum rows, capped at the holder's page size; 0 means that page size
	Page  []byte        `msgpack:"Page"`  // cursor from the previous Result.Next; nil for the first page
	Stale time.Duration `msgpack:"Stale"` // maximum staleness of a standby replica; 0 allows only the active task
	After []Offset      `msgpack:"After"` // input records whose effects must be committed before the query runs

	// MaxBytes is the size after which a page ends; 0 means the holder's page size. Holders of earlier versions ignore it.
	MaxBytes int `msgpack:"MaxBytes,omitempty"`
}

// PageBytes returns the size after which a page of r ends, however much memory is free.
func (r Request) PageBytes() int {
	switch {
	case r.Kind == Get:
		return 1 // it has one row
	case r.MaxBytes > 0:
		return min(r.MaxBytes, store.MaxPageBytes)
	}
	return store.MaxPageBytes
}

// Offset identifies a record in a topic.
type Offset struct {
	Topic     string `msgpack:"Topic"`
	Partition int32  `msgpack:"Partition"`
	Offset    int64  `msgpack:"Offset"`
}

// Row is one serialized entry of a state store.
type Row struct {
	Key    []byte
	Window window.Span // window or session bounds, or the validity period of a version; otherwise zero
	Value  []byte
	Time   int64 // event time of the latest contributing record in Unix ms; store.NoTime if unknown
}

// Result is one page of rows, read from one partition as of a single commit.
type Result struct {
	Rows []Row
	Next []byte // cursor to pass as Request.Page; nil on the last page
	// AsOf is a time at which the rows were the committed state, by the clock of the instance that served the query.
	AsOf      time.Time
	Watermark int64 // the partition's watermark at that commit in Unix ms; math.MinInt64 if unset
}

// Holder serves queries from the store partitions that one instance hosts. It is safe for concurrent use.
type Holder interface {
	// QueryPartition runs a request against one partition. Errors may wrap the sentinel errors of this package.
	QueryPartition(ctx context.Context, partition int32, r Request) (Result, error)
}

// Router sends each query to an instance that hosts the relevant partition. It is safe for concurrent use.
type Router interface {
	// Query runs a request against the partition of its key, or against each partition in turn if it has no key. Its
	// cursors are not interchangeable with those of a Holder; see Dispatch.
	Query(ctx context.Context, r Request) (Result, error)
}

// Store is the metadata of a state store. Every instance has it, whichever partitions it hosts.
type Store struct {
	Name             string
	Declared         string // the name in the source code; differs from Name, the stored name, after a rename
	Kinds            []Kind // supported query kinds
	RejectReason     string // why the store is not queryable; empty if it is
	Sub              int    // sub-topology ID; task (Sub, p) owns partition p
	Partitions       int32
	Global           bool                            // a global table, replicated on every instance; Sub is unused
	HistoryRetention int64                           // in ms, for versioned tables; 0 for other stores
	PartitionOf      func(key []byte) (int32, error) // returns the partition of a serialized key
	PartitionIsHint  bool                            // external producers chose the partitions, so a key may be on any
	Codec            Codec
	Variables        map[string]StateVariable // processor state variables by name; nil for other stores
	ExtractValue     func(row []byte) []byte  // returns a stored row's value, or nil to hide the row; optional
}

// StateVariable is the metadata of one state variable that a processor declares.
type StateVariable struct {
	Codec      Codec // decodes the variable's entries
	TaskScoped bool  // shared by all keys of a task
	Single     bool  // one value per key
	Listable   bool  // a map whose values can be listed for all keys, like those of a Single variable
}

// Stores provides the metadata of an app's state stores. Its methods return ErrNotReady until the app has loaded its
// topic metadata.
type Stores interface {
	// Stores lists all stores, including those that are not queryable.
	Stores() ([]Store, error)
	// Store returns the named store, or ErrUnknownStore.
	Store(name string) (Store, error)
}

// Codec decodes the rows of a store for clients that do not have its Go types. Package jsonview renders the decoded
// values.
type Codec interface {
	// ParseKey serializes a key given as text: strings verbatim, numbers in decimal, other types as JSON.
	ParseKey(text string) ([]byte, error)
	// Key decodes Row.Key.
	Key(key []byte) (any, error)
	// KeyOrder returns the order that ranges follow.
	KeyOrder() KeyOrder
	// Value decodes Row.Value.
	Value(value []byte) (any, error)
}
