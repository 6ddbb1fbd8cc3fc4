// Package storehooks gives the engine's operators access to unexported parts of package state, whose exported API is
// permanent. Package state sets the function variables.
package storehooks

import "github.com/twmb/franz-go/pkg/kgo"

// OpenJoin opens the store of a join or a sort. The arguments are those of state.OpenBuffer: a *state.Partition, a
// state.Changelog, a state.Wait and a state.Progress. The result also has the cache and progress methods of a
// state.Buffer.
var OpenJoin func(partition, changelog, wait, progress any) (JoinStore, error)

// PrepareJoin does the slow part of OpenJoin ahead of time, if the *state.Partition belongs to such a store. outer says which
// sides emit unmatched records, so that a restore can index those as it goes. The call is optional.
var PrepareJoin func(partition any, outer [2]bool) error

// JoinEncoding starts the Descriptor.Value of a stream-stream join.
const JoinEncoding = "join("

// The values of Descriptor.Window for the stores of an as-of join and of SortByTime. They use only side 0, and Matched does not apply.
const (
	AsOfWindow = "as-of"
	SortWindow = "by time"
)

// Matched is the bit in the first byte of a join record's value that excludes the record from JoinStore.Close.
const Matched = 2

// A JoinRow is a buffered join record. It is valid until the store yields another one.
type JoinRow struct {
	Key   string // encoded record key
	Side  int    // join input, 0 or 1
	Time  int64  // event time, ms
	Value []byte // read-only; never empty in a stream-stream join

	Decoded any  // the value that was passed to Keep or Add, if the store still has it
	Used    bool // Keep was called for the row, or the row was added as used
}

// A JoinStore holds the encoded records of both inputs of a stream-stream join until their join windows close.
type JoinStore interface {
	// Select sets the encoded record key for Seek and Add.
	Select(key []byte)
	// Seek starts to iterate over the open rows of a side with timestamps in [lo, hi], by timestamp, then by arrival.
	Seek(side int, lo, hi int64)
	// Next returns the next row after Seek, or nil at the end.
	Next() (*JoinRow, error)
	// More reports whether Next may return another row.
	More() bool
	// Add buffers a record that has not expired. It copies headers and value. decoded, which may be nil, and used become
	// the fields of the JoinRow.
	Add(side int, ms int64, headers []kgo.RecordHeader, value []byte, decoded any, used bool) error

	// Headers returns the headers of the row that was yielded last.
	Headers() []kgo.RecordHeader
	// MarkMatched sets Matched in the row that Next returned last.
	MarkMatched()
	// Keep marks the row that Next returned last as used, and replaces its decoded value, which may be nil. It reports
	// whether the store had room for the value.
	Keep(decoded any) bool

	// ClosedAt reports whether records of a side with this timestamp have expired.
	ClosedAt(side int, ms int64) bool
	// Close expires records up to the watermark. It visits those that are neither matched nor on a quiet side, by expiry
	// time, then by row key. After limit visits it returns true, and must be called again before Add.
	Close(watermark int64, limit int, visit func(*JoinRow) error) (more bool, err error)
	// NextVisit returns a lower bound for the watermark at which Close next visits a row, or else closes the last one. It returns
	// MaxInt64 if there are no rows.
	NextVisit() int64
	// Resume returns the watermark at which an interrupted Close continues, or MinInt64.
	Resume() int64
	// Flush appends new and changed rows to the changelog.
	Flush(commit int64) error
	// All calls f for every open row in row key order until f returns false.
	All(f func(*JoinRow) bool) error
	// Fail wraps err in a *state.Error for this store.
	Fail(doing string, err error) error
	// Undecodable is Fail for the row of a key that cannot be decoded.
	Undecodable(key string, err error) error
}
