// Package query is how the state of a running app is read: what can be asked, what is answered, and who answers.
//
// A store has one partition for each task of its sub-topology. Whoever has a partition is its [Holder]. A [Router] finds
// the partition, and the instance that holds it. Keys and values are bytes, as the store's serdes make them; a [Codec]
// shows them to those who do not have its types.
package query

import (
	"context"
	"time"

	"github.com/weirstream/weir/window"
)

// A Kind is what a request asks for.
type Kind uint8

// The kinds.
const (
	Get         Kind = iota // the row of Key; of sessions: all sessions of it
	Range                   // the rows whose keys are in [From, To), in the order of their bytes
	Windows                 // the windows of Key whose start is in [Start, End), in the order of time
	All                     // the windows of all keys whose start is in [Start, End), in the order of time and key
	Versions                // the values that Key had at some time in [Start, End), in the order of time
	Entries                 // what Piece of a processor's state holds for Key: entries whose own keys are in [From, To)
	TaskEntries             // the same of a piece that all keys of a task share, of all tasks
)

// A Request is one question to one store. It is sent between instances of different releases: the tags must not change.
type Request struct {
	Store string        `msgpack:"Store"`
	Kind  Kind          `msgpack:"Kind"`
	Key   []byte        `msgpack:"Key"`
	Piece string        `msgpack:"Piece"` // of a processor's state
	From  []byte        `msgpack:"From"`  // nil: open
	To    []byte        `msgpack:"To"`    // nil: open
	Start int64         `msgpack:"Start"` // ms
	End   int64         `msgpack:"End"`   // ms
	Limit int           `msgpack:"Limit"` // rows; 0 for as many as the holder gives at a time, which it never exceeds
	Page  []byte        `msgpack:"Page"`  // Answer.Next of the answer that this one is to go on from; nil to begin
	Stale time.Duration `msgpack:"Stale"` // 0: only the task that owns the partition answers; more: a copy that is no older may, too
	After []Offset      `msgpack:"After"` // records that must have been processed, and what came of them committed
}

// An Offset names a record of a topic.
type Offset struct {
	Topic     string `msgpack:"Topic"`
	Partition int32  `msgpack:"Partition"`
	Offset    int64  `msgpack:"Offset"`
}

// A Row is one row of a store.
type Row struct {
	Key    []byte
	Window window.Span // of windows and sessions; of versions, for how long they held; else the zero Span
	Value  []byte
	Time   int64 // event time of the latest record that went in, ms; state.NoTime if that is not known
}

// An Answer is what one partition held at one commit, or one page of it.
type Answer struct {
	Rows []Row
	Next []byte // where to go on, for Request.Page; nil if that was all
	// AsOf is a time, by the clock of the instance that answers, at which this was the committed state.
	AsOf      time.Time
	Watermark int64 // the partition's event time at that commit, ms; math.MinInt64 if it had none
}

// A Holder answers for the partitions of stores that an instance has. It is safe for concurrent use.
type Holder interface {
	// Answer answers a request to one partition. See the errors of this package for what else may come of it.
	Answer(ctx context.Context, partition int32, r Request) (Answer, error)
}

// A Router asks whoever can answer. It is safe for concurrent use.
type Router interface {
	// Ask finds the partition of the request's key, or goes through all partitions in turn if it has none, and asks their
	// holders. Pages of it are its own, and not those of a Holder: see Sweep.
	Ask(ctx context.Context, r Request) (Answer, error)
}

// A Store is what every instance knows of a store, whoever holds it.
type Store struct {
	Name        string
	Kinds       []Kind // that can be asked of it
	Refuses     string // why nothing can be asked of it; empty if something can
	Sub         int    // the sub-topology: task Sub, p holds partition p
	Partitions  int32
	Everywhere  bool                            // every instance has all of it, and no task: Sub means nothing
	Keeps       int64                           // of a versioned table: for how long versions are kept, ms; 0 for all other stores
	Place       func(key []byte) (int32, error) // the partition of a key
	PlaceIsHint bool                            // producers outside the app chose the partitions, so a key may be on any
	Codec       Codec
	Pieces      map[string]Piece        // of a processor's state, by name; nil for all other stores
	Shown       func(row []byte) []byte // for holders: the value in what is stored, nil if there is none; nil: all of it
}

// A Piece is one of those that a processor's state has.
type Piece struct {
	Codec  Codec // of its entries
	OfTask bool  // all keys of a task share it
}

// Stores are what can be asked of an app. Its methods may be called once the app has looked at its topics; before,
// they return ErrNotReady.
type Stores interface {
	// Stores lists them, those too that refuse all questions.
	Stores() ([]Store, error)
	// Store returns one of them, or ErrUnknownStore.
	Store(name string) (Store, error)
}

// A Codec shows the rows of a store to those who do not have its types. Package jsonview renders what it returns.
type Codec interface {
	// ParseKey reads a key as people write it: text as it is, numbers in decimal, all else as JSON.
	ParseKey(text string) ([]byte, error)
	// Key decodes Row.Key.
	Key(key []byte) (any, error)
	// KeyOrder returns the order that ranges follow.
	KeyOrder() KeyOrder
	// Value decodes Row.Value.
	Value(value []byte) (any, error)
}
