package joinfiles

import (
	"encoding/binary"
	"maps"
)

// clusters is a cache on disk for keys with many matches. Their rows are scattered over the segments, and cost a read each. So a lookup
// that has needed many reads copies its rows to one frame, a cluster, from which the next lookup of the key takes those that it needs.
//
// The index alone decides which rows a lookup returns, and the row at an address never changes, so a cluster cannot be out of date. The
// file is a ring. It is never synced, and no manifest lists it. The Dir may delete it at any time, so a failed read is a cache miss.
type clusters struct {
	file   *file // nil until the first write
	byHash map[uint64]cluster
	lap    int   // number of times that the ring has wrapped around
	head   int64 // offset of the next write
	latest int64 // greatest timestamp in the file
	failed bool  // a write has failed, so none is tried until the next expiry

	// The current lookup. A copied row is: key length ‖ entry, with the length of key and value ‖ key ‖ value.
	frame  []byte // the key's cluster
	unread []byte // its rows that the lookup has not passed
	next   []byte // the frame that may replace it
	times  span   // of next
}

type cluster struct {
	lap    int
	offset int64
	length int
	times  span
	reads  int // of segments, by the lookups since it was written
}

const (
	clusterBytes    = 96 // memory per key, with the overhead of the map
	maxClusterBytes = 1 << 20

	// A cluster is written once the reads that it would have saved have cost about as much as the write.
	minClusterReads = 6
	bytesPerRead    = 2 << 10
)

func (c *clusters) bytes() int64 {
	return int64(clusterBytes*len(c.byHash) + cap(c.frame) + cap(c.next))
}

// shrink frees the buffers, and forgets all clusters if they still take more than limit.
func (c *clusters) shrink(limit int64) {
	c.frame, c.unread, c.next = nil, nil, nil
	if c.bytes() > limit {
		c.byHash = nil
	}
}

// begin starts a lookup, and reads the key's cluster if that may have some of its rows.
func (c *clusters) begin(hash uint64, times span) {
	c.unread, c.next, c.times = nil, append(c.next[:0], make([]byte, checksumBytes)...), emptySpan
	found, ok := c.byHash[hash]
	isOverwritten := found.lap < c.lap && found.offset < c.head
	if !ok || isOverwritten || !found.times.overlaps(times) {
		return
	}
	frame, err := c.file.readFrame(c.frame, found.offset, found.length)
	if err != nil {
		c.file, c.byHash = nil, nil
		return
	}
	c.frame, c.unread = frame, frame[checksumBytes:]
}

// find returns the copy of a row, or nil. The entries of a lookup must ascend.
func (c *clusters) find(e entry) (key, value []byte) {
	for len(c.unread) > 0 {
		copied := page(c.unread).at(0)
		if copied.address != e.address && copied.compare(e) > 0 {
			break
		}
		keyLen, row := binary.LittleEndian.Uint32(c.unread), c.unread[pageBytes(1):][:copied.length]
		c.unread = c.unread[pageBytes(1)+len(row):]
		if copied.address == e.address {
			return row[:keyLen], row[keyLen:]
		}
	}
	return nil, nil
}

// add notes a row of the lookup.
func (c *clusters) add(e entry, key, value []byte) {
	start := len(c.next)
	if start+len(key)+len(value) > maxClusterBytes {
		return
	}
	e.length = uint32(len(key) + len(value))
	c.next = append(binary.LittleEndian.AppendUint32(c.next, uint32(len(key))), make([]byte, entryBytes)...)
	page(c.next[start:]).set(0, e)
	c.next = append(append(c.next, key...), value...)
	c.times = c.times.union(span{e.time, e.time})
}

// end finishes a lookup that has read the segments the given number of times.
func (c *clusters) end(hash uint64, reads int, rows *segments) {
	if old, ok := c.byHash[hash]; ok && reads > 0 {
		reads += old.reads
		old.reads = reads
		c.byHash[hash] = old
	}
	if reads >= minClusterReads+len(c.next)/bytesPerRead && !c.failed {
		c.write(hash, rows)
	}
}

func (c *clusters) write(hash uint64, rows *segments) {
	dir, log, size := rows.owner.dir, rows.owner.name, int64(len(c.next))
	limit, ok := dir.ringLimit(log, c.file)
	if !ok {
		*c = clusters{file: dir.newRing(log), latest: c.times.hi, next: c.next, times: c.times}
		limit, _ = dir.ringLimit(log, c.file)
	}
	if size > limit {
		return
	}
	if c.head >= 2*rows.bytes() || c.head+size > limit {
		maps.DeleteFunc(c.byHash, func(_ uint64, old cluster) bool { return old.lap < c.lap })
		c.lap, c.head = c.lap+1, 0
	}
	c.file.setChecksum(c.next, c.head)
	if err := c.file.write(c.next, c.head); err != nil { // if the disk is at fault, the next write of rows reports it
		*c = clusters{failed: true}
		return
	}
	if c.byHash == nil {
		c.byHash = map[uint64]cluster{}
	}
	c.byHash[hash] = cluster{lap: c.lap, offset: c.head, length: len(c.next), times: c.times}
	c.head, c.latest = c.head+size, max(c.latest, c.times.hi)
}
