package joinfiles

import (
	"encoding/binary"
	"slices"
	"sort"
	"sync"

	"github.com/weirstream/weir/internal/data/varint"
	"github.com/weirstream/weir/internal/store/keys"
)

// A segment is a file of rows. Each is a frame: checksum ‖ frame length ‖ uvarint(key length) ‖ key ‖ value.
type segment struct {
	file       *file
	start, end int64 // addresses
	times      span
}

// A location is the place of a row. Its address is the number of bytes that were appended to the log before it.
type location struct {
	address int64
	length  uint32
}

const (
	rowHeaderBytes = checksumBytes + 4
	keySuffixBytes = 8 + 4

	maxSegmentBytes = 256 << 20
	diskBlockBytes  = 4 << 10 // a smaller file would save no space
	bufferBytes     = 256 << 10
	readAheadBytes  = 8 << 10
)

// buffers are shared, because an instance can have thousands of logs and uses few at a time.
var buffers = sync.Pool{New: func() any { return new([bufferBytes]byte) }}

// segments appends and reads the rows of a log.
type segments struct {
	owner  owner
	list   []segment // by address, with gaps where segments have expired
	end    int64
	fullAt int64 // size at which the last segment is full; 0 if not computed yet

	pending []byte // the unwritten end of the last segment
	pooled  *[bufferBytes]byte

	recent   window // of read
	lastRead int64  // address after the row that was read last
}

func (s *segments) append(key string, value []byte) error {
	isNew := s.needsSegment()
	if isNew || len(s.pending)+rowHeaderBytes+binary.MaxVarintLen32+len(key)+len(value) > bufferBytes {
		if err := s.flush(); err != nil {
			return err
		}
	}
	if isNew {
		s.list, s.fullAt = append(s.list, segment{s.owner.dir.newFile(s.owner.name, ".rows"), s.end, s.end, emptySpan}), 0
	}
	if s.pooled == nil {
		s.pooled = buffers.Get().(*[bufferBytes]byte)
		s.pending = s.pooled[:0]
	}
	last, start := &s.list[len(s.list)-1], len(s.pending)
	s.pending = binary.AppendUvarint(append(s.pending, make([]byte, rowHeaderBytes)...), uint64(len(key)))
	s.pending = append(append(s.pending, key...), value...)
	frame := s.pending[start:]
	binary.LittleEndian.PutUint32(frame[checksumBytes:], uint32(len(frame)))
	last.file.setChecksum(frame, s.end-last.start)
	s.end += int64(len(frame))
	ms := keys.DecodeTime(key[len(key)-keySuffixBytes:])
	last.end, last.times = s.end, last.times.union(span{ms, ms})
	return nil
}

// needsSegment reports whether the next row starts a segment. A segment takes an eighth of the log, which limits both the number of files
// and the space of expired rows.
func (s *segments) needsSegment() bool {
	if len(s.list) == 0 {
		return true
	}
	if s.fullAt == 0 {
		s.fullAt = min(max(s.bytes()/8, s.owner.dir.Limits.SegmentBytes), maxSegmentBytes)
	}
	last := &s.list[len(s.list)-1]
	return last.end != s.end || last.end-last.start >= s.fullAt
}

// expire drops the segments that hold only earlier timestamps, and reports whether there were any.
//
// A segment cannot expire while it receives rows, and a slow input may need years to fill one. So once rows expire, the last segment also
// ends at a quarter of the log. Its own time range cannot decide that: with old rows among the new ones, every call would start a file.
func (s *segments) expire(before int64) (dropped bool) {
	if !slices.ContainsFunc(s.list, func(g segment) bool { return g.times.lo < before }) {
		return false
	}
	count, last := len(s.list), s.list[len(s.list)-1]
	s.list = slices.DeleteFunc(s.list, func(g segment) bool { return g.times.hi < before })
	if size := last.end - last.start; size >= max(s.bytes()/4, diskBlockBytes) {
		s.fullAt = size
	}
	return len(s.list) < count
}

func (s *segments) bytes() (n int64) {
	for _, g := range s.list {
		n += g.end - g.start
	}
	return n
}

func (s *segments) flush() error {
	if len(s.pending) == 0 {
		return nil
	}
	last := &s.list[len(s.list)-1]
	if err := s.owner.write(last.file, s.pending, last.end-last.start-int64(len(s.pending))); err != nil {
		return err // an abandoned write may still use the buffer
	}
	buffers.Put(s.pooled)
	s.pending, s.pooled = nil, nil
	return nil
}

// find returns the segment with an address, or nil if it has expired.
func (s *segments) find(address int64) *segment {
	i := sort.Search(len(s.list), func(i int) bool { return s.list[i].end > address })
	if i == len(s.list) || s.list[i].start > address {
		return nil
	}
	return &s.list[i]
}

// read returns a row, which is valid until the next call. key is nil if its segment has expired.
func (s *segments) read(at location) (key, value []byte, err error) {
	g := s.find(at.address)
	if g == nil {
		return nil, nil, nil
	}
	ahead := 0
	if gap := at.address - s.lastRead; gap >= 0 && gap < readAheadBytes/4 { // a hot key, or inputs in the same order
		ahead = readAheadBytes
	}
	s.lastRead = at.address + int64(at.length)
	return s.recent.row(g, at, ahead)
}

func (s *segments) scan(from int64, f func(at location, key, value []byte) error) error {
	buffer := buffers.Get().(*[bufferBytes]byte)
	defer buffers.Put(buffer)
	w := window{bytes: buffer[:0]}
	for i := range s.list {
		g := &s.list[i]
		for address := max(from, g.start); address < g.end; {
			header, err := w.get(g, location{address, rowHeaderBytes}, bufferBytes)
			if err != nil {
				return err
			}
			at := location{address, binary.LittleEndian.Uint32(header[checksumBytes:])}
			key, value, err := w.row(g, at, bufferBytes)
			if err != nil {
				return err
			}
			if err := f(at, key, value); err != nil {
				return err
			}
			address += int64(at.length)
		}
	}
	return nil
}

// A window holds the bytes that were last read from a segment.
type window struct {
	address int64
	bytes   []byte
	reads   int
}

// get returns the bytes at a location. If it must read them, it reads up to ahead bytes.
func (w *window) get(g *segment, at location, ahead int) (_ []byte, err error) {
	end := at.address + int64(at.length)
	if at.length < rowHeaderBytes || end > g.end {
		return nil, g.file.corrupt("invalid row length", at.address-g.start)
	}
	if at.address < w.address || end > w.address+int64(len(w.bytes)) {
		n := min(max(end, at.address+int64(ahead)), g.end) - at.address
		w.address = at.address
		w.reads++
		w.bytes, err = g.file.read(w.bytes, at.address-g.start, int(n))
		if err != nil {
			return nil, err
		}
	}
	return w.bytes[at.address-w.address : end-w.address : end-w.address], nil
}

func (w *window) row(g *segment, at location, ahead int) (key, value []byte, err error) {
	frame, err := w.get(g, at, ahead)
	if err != nil {
		return nil, nil, err
	}
	if err := g.file.verify(frame, at.address-g.start); err != nil {
		return nil, nil, err
	}
	d := varint.Reader{Rest: frame[rowHeaderBytes:]}
	if key = d.Bytes(); len(key) < keySuffixBytes {
		return nil, nil, g.file.corrupt("invalid key length", at.address-g.start)
	}
	return key, d.Rest, nil
}
