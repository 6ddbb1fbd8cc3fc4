package store

import (
	"encoding/binary"
	"hash/maphash"
	"math"
	"sort"
	"unsafe"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/internal/store/joinlog"
	"github.com/weirstream/weir/internal/store/keys"
	"github.com/weirstream/weir/internal/store/rowcodec"
)

// JoinKind is the Descriptor.Kind of a [Join].
const JoinKind = "join"

// The values of Descriptor.Window for the stores of an as-of join and of SortByTime. They use only side 0, and Matched does not apply.
const (
	AsOfWindow = "as-of"
	SortWindow = "by time"
)

// Matched is the bit in the first byte of a join record's value that excludes the record from Join.Close.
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

// A Join is the state store of a stream-stream join, an as-of join or a sort. It holds the encoded records of both inputs until their
// join windows close.
//
// The newest rows of each side are in memory, in encoded form, and the others only in files. Rows are never loaded back:
// a lookup merges both and reads only its own time range, so its cost does not depend on how many rows the key has. A
// changed row is appended again, and shadows its version in the files.
//
// Both sides share one store, so that unmatched records are emitted in one order however far the watermark jumps. As-of joins and sorts
// use it as an outer join without a second input: every record leaves as an unmatched one. Whether two records match depends on their
// carried watermarks. Matching whatever is still buffered would make results depend on scheduling.
//
// A record is encoded once, when it arrives, and the same bytes go to the changelog and to the files. In memory, a row costs about 70
// bytes more than its key and encoding. Only matches are decoded. The first match of a recent record gets its original value, and a
// record that matches repeatedly keeps a decoded one.
//
// A flushed row never changes, so an outer join appends it again with the match flag. If that copy is committed before the original is
// written, only the copy goes to the files. A restore likewise omits an original whose copy is in the same batch.
//
// The oldest page is dropped once all its rows have closed. The unmatched rows to emit are found by merging the pages with the time
// index of the files. Packages joinlog and joinfiles describe the pages and the files.
type Join struct {
	part  *Partition
	files *joinFiles
	log   Changelog
	waits Wait
	sides [2]joinSide
	seed  maphash.Seed

	closed   Progress
	closing  bool         // rows were closed since the last Flush
	flushed  int64        // commit number of the last Flush
	commits  []joinCommit // oldest first; never empty; the first has the current position
	segments segments

	key     []byte // uvarint(len) ‖ key, set by Select
	hash    uint64 // of key
	cursor  joinCursor
	current joinRow
	headers rowcodec.HeaderCache

	rowKey, value []byte // scratch
}

// A joinSide holds the rows of one join input. Times are record timestamps.
type joinSide struct {
	rows joinlog.Log
	// Rows with lower IDs are in the changelog, and in the files, unless they had closed by then.
	flushed, written joinlog.ID

	open    timeRange // covers the open rows
	evicted timeRange // covers the open rows that are only in files

	// Only for a side that is not quiet: the evicted rows that Close has yet to visit.
	due     []string // index entries that were read ahead
	dueFrom string   // lower bound of the other index entries; empty if there are none
}

// A timeRange is a closed interval of timestamps. The zero value is empty.
type timeRange struct {
	lo, hi   int64
	nonEmpty bool
}

func (r *timeRange) add(ms int64) {
	if !r.nonEmpty {
		*r = timeRange{ms, ms, true}
	}
	r.lo, r.hi = min(r.lo, ms), max(r.hi, ms)
}

func (r *timeRange) overlaps(lo, hi int64) bool { return r.nonEmpty && r.lo <= hi && lo <= r.hi }

// dropBefore removes the timestamps below ms.
func (r *timeRange) dropBefore(ms int64) { r.lo, r.nonEmpty = max(r.lo, ms), r.nonEmpty && r.hi >= ms }

// A joinRow is the row that the store yielded last.
type joinRow struct {
	JoinRow
	rowKey   string
	encoded  []byte
	headers  []byte // encoded headers and value, or nil if the row has no headers
	cached   joinlog.Row
	isCached bool
}

// OpenJoin opens the store of a restored partition. at is the progress that the last commit saved; rows that had closed by then are
// deleted.
func OpenJoin(p *Partition, log Changelog, w Wait, at Progress) (*Join, error) {
	files, err := p.openJoinFiles()
	if err != nil {
		return nil, err
	}
	pos, _, err := p.Position()
	if err != nil {
		return nil, err
	}
	s := &Join{part: p, files: files, log: log, waits: w, seed: maphash.MakeSeed(), closed: at, commits: []joinCommit{{at: pos}}}
	s.segments.from = pos.Offset
	for side := range s.sides {
		s.sides[side].rows = joinlog.Log{HashOf: s.hashOf, Ordered: !w.Quiet[side]}
		files.outer[side] = !w.Quiet[side]
	}
	return s, s.dropClosed()
}

func (s *Join) hashOf(rowKey string) uint64 { return maphash.String(s.seed, joinPrefix(rowKey)) }

// Select sets the encoded record key for Seek and Add.
func (s *Join) Select(key []byte) {
	s.key = append(binary.AppendUvarint(s.key[:0], uint64(len(key))), key...)
	s.hash = maphash.Bytes(s.seed, s.key)
}

// prefix returns s.key as a string that is valid until the next Select.
func (s *Join) prefix() string { return unsafe.String(&s.key[0], len(s.key)) }

// keyAt returns a row key for the selected key. The result is valid until the next call.
func (s *Join) keyAt(side int, ms int64, sequence uint32) []byte {
	s.rowKey = append(append(s.rowKey[:0], s.key...), byte(side))
	s.rowKey = binary.BigEndian.AppendUint32(keys.AppendTime(s.rowKey, ms), sequence)
	return s.rowKey
}

// Add buffers a record that has not expired. It copies headers and value. decoded, which may be nil, and used become
// the fields of the JoinRow.
func (s *Join) Add(side int, ms int64, headers []kgo.RecordHeader, value []byte, decoded any, used bool) error {
	sequence, err := s.nextSequence(side, ms)
	if err != nil {
		return err
	}
	s.value = binary.AppendVarint(append(s.value[:0], rowcodec.Version, 0), ms)
	if len(headers) > 0 {
		s.value[1] = rowcodec.HasHeaders
		s.value = rowcodec.AppendHeaders(s.value, headers)
	}
	s.value = append(s.value, value...)
	var flags joinlog.Flags
	if s.files.isMatched(value) {
		flags |= joinlog.Matched
	}
	if used {
		flags |= joinlog.Used
	}
	d := &s.sides[side]
	r := d.rows.Append(s.hash, s.keyAt(side, ms, sequence), s.value, ms, sequence, flags)
	if decoded != nil && d.mayKeepDecoded() {
		d.rows.SetDecoded(r, decoded)
	}
	d.open.add(ms)
	return nil
}

// nextSequence returns the sequence number for a new row of the selected key.
func (s *Join) nextSequence(side int, ms int64) (next uint32, err error) {
	if r, ok := s.sides[side].rows.Last(s.hash, s.prefix(), ms, math.MaxUint32); ok {
		if next = r.Sequence() + 1; !r.Has(joinlog.Copy) { // rows are evicted in arrival order, so the files have no later one
			return next, nil
		}
	}
	if !s.sides[side].evicted.overlaps(ms, ms) {
		return next, nil
	}
	stored := firstFree(func(i int) (taken bool) {
		var key []byte
		if err == nil {
			key, _, err = s.files.logs[side].Seek(s.keyAt(side, ms, next+uint32(i)), ms).Next()
		}
		return key != nil
	})
	return next + uint32(stored), s.files.wrap(readJoinRows, err)
}

// firstFree returns the smallest number that is not taken. Taken numbers must be contiguous from 0.
func firstFree(taken func(int) bool) int {
	if !taken(0) {
		return 0
	}
	end := 1
	for taken(end) {
		end *= 2
	}
	begin := end/2 + 1
	return begin + sort.Search(end-begin, func(i int) bool { return !taken(begin + i) })
}

// minDecodedBytes is the memory that a side may always use for decoded values until the next eviction.
const minDecodedBytes = 1 << 20

// mayKeepDecoded limits decoded values in proportion to the encoded rows, because eviction happens only after commits.
// The limit is lower when memory is short.
func (d *joinSide) mayKeepDecoded() bool {
	decoded := d.rows.DecodedBytes()
	encoded := d.rows.Bytes() - decoded
	if d.evicted.nonEmpty {
		return decoded < minDecodedBytes+encoded/8
	}
	return decoded < minDecodedBytes+2*encoded
}

// yield makes an encoded row the current one.
func (s *Join) yield(rowKey string, encoded []byte) (*JoinRow, error) {
	headers, value, err := s.files.splitRow(encoded)
	if err != nil {
		return nil, s.part.undecodable(rowKey, err)
	}
	r := &s.current
	*r = joinRow{rowKey: rowKey, encoded: encoded, headers: headers}
	r.Key, r.Side, r.Time, r.Value = bufferedKey(rowKey), sideOf(rowKey), joinTime(rowKey), value
	return &r.JoinRow, nil
}

// yieldCached is yield for a row in memory.
func (s *Join) yieldCached(cached joinlog.Row) (*JoinRow, error) {
	if cached.Has(joinlog.Reference) { // like a row in a file, it keeps no decoded value
		encoded, err := s.encodingOf(cached)
		if err != nil {
			return nil, err
		}
		return s.yield(cached.Key(), encoded)
	}
	r, err := s.yield(cached.Key(), cached.Value())
	if err == nil {
		r.Decoded, r.Used = cached.Decoded(), cached.Has(joinlog.Used)
		s.current.cached, s.current.isCached = cached, true
	}
	return r, err
}

// Headers returns the headers of the row that was yielded last.
func (s *Join) Headers() []kgo.RecordHeader {
	if s.current.headers == nil {
		return nil
	}
	return s.headers.Decode(&rowcodec.Decoder{Rest: s.current.headers})
}

// Keep marks the row that Next returned last as used, and replaces its decoded value, which may be nil. It reports
// whether the store had room for the value.
func (s *Join) Keep(decoded any) bool {
	r := &s.current
	d := &s.sides[r.Side]
	if !r.isCached || decoded != nil && !d.mayKeepDecoded() {
		return false
	}
	r.cached.Set(joinlog.Used)
	d.rows.SetDecoded(r.cached, decoded)
	return true
}

// maxCopiedBytes is how much of the files one lookup copies to memory.
const maxCopiedBytes = 64 << 10

// MarkMatched sets Matched in the row that Next returned last.
//
// A changed row stays in memory until it is committed, and no commit can interrupt a lookup. A record with many matches in the files
// therefore leaves only references to them, at the cost of reading each again for the changelog and for the files.
func (s *Join) MarkMatched() {
	r := &s.current
	d := &s.sides[r.Side]
	if r.Value[0]&Matched != 0 {
		return
	}
	if !r.isCached {
		if s.cursor.copiedBytes >= maxCopiedBytes {
			s.rowKey, s.value = append(s.rowKey[:0], r.rowKey...), s.cursor.files.AppendReference(s.value[:0])
			d.rows.Append(s.hash, s.rowKey, s.value, r.Time, joinSequence(r.rowKey), joinlog.Copy|joinlog.Matched|joinlog.Reference)
			return
		}
		s.cursor.copiedBytes += len(r.encoded)
	}
	if !r.isCached || r.cached.ID() < d.flushed { // the flushed version must stay as it is until it is written
		s.rowKey = append(s.rowKey[:0], r.rowKey...)
		changed := d.rows.Append(s.hash, s.rowKey, r.encoded, r.Time, joinSequence(r.rowKey), joinlog.Copy|joinlog.Matched)
		if r.isCached {
			r.cached.Set(joinlog.Superseded | joinlog.Matched)
			d.rows.SetDecoded(changed, r.cached.Decoded())
			d.rows.SetDecoded(r.cached, nil)
		}
		r.cached, r.isCached = changed, true
	}
	r.cached.Set(joinlog.Matched)
	r.cached.Value()[len(r.encoded)-len(r.Value)] |= Matched
}

// encodingOf returns the encoding of an open row in memory, which for a reference is that of the stored row with the match flag.
func (s *Join) encodingOf(r joinlog.Row) ([]byte, error) {
	if !r.Has(joinlog.Reference) {
		return r.Value(), nil
	}
	encoded, err := s.files.logs[sideOf(r.Key())].Resolve(r.Value())
	if err != nil {
		return nil, s.files.wrap(readJoinRows, err)
	}
	_, value, err := s.files.splitRow(encoded)
	if err != nil {
		return nil, s.files.wrap(readJoinRows, err)
	}
	value[0] |= Matched
	return encoded, nil
}

// Fail wraps err in a *Error for this store.
func (s *Join) Fail(doing string, err error) error { return s.part.fail(doing, err) }

// Undecodable is Fail for the row of a key that cannot be decoded.
func (s *Join) Undecodable(key string, err error) error { return s.part.undecodable(key, err) }
