package store

import (
	"bytes"
	"errors"
	"fmt"
	"math"
	"strconv"
	"unsafe"

	"github.com/weirstream/weir/internal/store/joinfiles"
	"github.com/weirstream/weir/internal/store/rowcodec"
)

// PrepareJoin does the slow part of OpenJoin ahead of time, if the partition belongs to a join. outer says which sides emit unmatched
// records, so that a restore can index those as it goes. The call is optional.
func (p *Partition) PrepareJoin(outer [2]bool) error {
	if !p.desc.usesJoinFiles() {
		return nil
	}
	f, err := p.openJoinFiles()
	if err != nil {
		return err
	}
	f.outer = outer
	return f.save(p.newBatch())
}

// usesJoinFiles reports whether the store's rows are in files instead of Pebble.
func (d Descriptor) usesJoinFiles() bool { return d.Kind == JoinKind }

// isTimeBuffer reports whether a store of JoinKind only delays records. Its values have no byte for Matched.
func (d Descriptor) isTimeBuffer() bool {
	return d.Window == AsOfWindow || d.Window == SortWindow
}

// Metadata rows of a join.
const (
	joinManifestKey = "join-files-"   // followed by the side
	joinPositionKey = "join-position" // in place of the empty key that other stores use
)

const readJoinRows, writeJoinRows = "read buffered join rows", "write buffered join rows"

// joinFiles holds the stored rows of one partition of a join. Restoration and the Join append to it alike.
//
// Pebble has the manifests of the files, which are written in the same batch as the position. For an outer side, it also has a time index
// of the rows that were unmatched when they were written. The tag of the side's log is the address up to which rows are in that index.
type joinFiles struct {
	part      *Partition
	logs      [2]*joinfiles.Log
	manifests [2][]byte // as last saved
	outer     [2]bool
	hasFlags  bool     // values begin with the byte for Matched
	trimmed   [2]int64 // the time index has no earlier entries
}

// openJoinFiles returns the partition's files.
func (p *Partition) openJoinFiles() (*joinFiles, error) {
	if p.joins != nil {
		return p.joins, nil
	}
	f := &joinFiles{part: p, hasFlags: !p.desc.isTimeBuffer(), trimmed: [2]int64{math.MinInt64, math.MinInt64}}
	if err := f.load(); err != nil {
		return nil, err
	}
	if err := f.moveFromPebble(); err != nil {
		return nil, err
	}
	p.joins = f
	return f, nil
}

// retireJoinCaches gives up the disk space of the clusters, which the partition's next owner cannot use.
func (p *Partition) retireJoinCaches() {
	if p.desc.usesJoinFiles() {
		p.db.joins.RetireRing(joinLogName(p.prefix, 0))
		p.db.joins.RetireRing(joinLogName(p.prefix, 1))
	}
}

// load opens the logs.
func (f *joinFiles) load() error {
	p := f.part
	p.mu.RLock()
	defer p.mu.RUnlock()
	if !p.held { // Pebble may be closed
		return p.fail(readJoinRows, errLeaseReleased)
	}
	for side := range f.logs {
		manifest, err := p.metadataRow(joinManifestKey+strconv.Itoa(side), readJoinRows)
		if err != nil {
			return err
		}
		f.logs[side], err = p.db.joins.Open(joinLogName(p.prefix, side), manifest, f.guardWrite)
		if err != nil {
			return f.wrap(readJoinRows, err)
		}
		f.manifests[side] = f.logs[side].Manifest()
	}
	return nil
}

// guardWrite applies the rules of a batch to a file: it needs the lease, and nothing is written after a failure.
func (f *joinFiles) guardWrite(write func() error) error {
	p := f.part
	p.mu.RLock()
	defer p.mu.RUnlock()
	if !p.held {
		return errLeaseReleased
	}
	if failure := p.db.health.firstFailure(); failure != nil {
		return failure
	}
	if err := write(); err != nil {
		p.db.health.onBackgroundError(err)
		return err
	}
	p.db.limitJoinBacklog()
	return nil
}

// wrap is storageError for an error of a log, which may be nil. A corrupt file affects only its own partition.
func (f *joinFiles) wrap(doing string, err error) error {
	if err == nil {
		return nil
	}
	p := f.part
	failure := &Failure{Damaged: isUnreadable(err), Err: err, keys: keySpan{p.prefix, p.prefix}}
	var corrupt *joinfiles.CorruptError
	if errors.As(err, &corrupt) {
		failure.Path, failure.Damaged = corrupt.Path, true
	}
	if failure.Damaged && !p.db.health.checkDirMissing() {
		p.db.health.fail(failure)
	}
	return p.storageError(doing, err)
}

// append adds a committed row. It can be read after stage.
func (f *joinFiles) append(rowKey string, row []byte) error {
	return f.wrap(writeJoinRows, f.logs[sideOf(rowKey)].Append(rowKey, row))
}

// restore is append for a key that may be malformed. It does not retain its arguments.
func (f *joinFiles) restore(rowKey string, row []byte) error {
	if _, _, err := splitBuffered(rowKey); err != nil {
		return f.part.fail(fmt.Sprintf("restore key %q", rowKey), err)
	}
	return f.append(rowKey, row)
}

// restoreChunkRows limits the memory of restoreLatest to about 3 MiB.
const restoreChunkRows = 50_000

// restoreLatest restores the changelog records in [from, to), except those that a matched copy among them replaces.
func (f *joinFiles) restoreLatest(from, to int, change func(i int) (key string, row []byte)) error {
	matchedAt := map[string]int{}
	for i := from; i < to; i++ {
		key, row := change(i)
		if _, value, err := f.splitRow(row); err == nil && f.isMatched(value) {
			matchedAt[key] = i
		}
	}
	for i := from; i < to; i++ {
		key, row := change(i)
		if i < matchedAt[key] {
			continue
		}
		if err := f.restore(key, row); err != nil {
			return err
		}
	}
	return nil
}

// expire drops the files of a side that have only earlier timestamps. The closing of those rows must be committed.
func (f *joinFiles) expire(b *batch, side int, before int64) error {
	log, from := f.logs[side], f.trimmed[side]
	trims := log.Tag > 0 && log.CanExpire(before) && from < before
	log.Expire(before)
	if !trims {
		return nil
	}
	f.trimmed[side] = before
	return b.deleteRange(indexKind, sideIndexKey(side, from, ""), sideIndexKey(side, before, ""))
}

// stage writes the appended rows, and adds the manifests that have changed to b.
func (f *joinFiles) stage(b *batch) error {
	for side, log := range f.logs {
		if err := log.Flush(); err != nil {
			return f.wrap(writeJoinRows, err)
		}
		if err := f.indexUnmatched(b, side); err != nil {
			return err
		}
	}
	manifests := [2][]byte{f.logs[0].Manifest(), f.logs[1].Manifest()}
	for side, manifest := range manifests {
		if bytes.Equal(manifest, f.manifests[side]) {
			continue
		}
		if err := b.set(positionKind, joinManifestKey+strconv.Itoa(side), manifest); err != nil {
			return err
		}
		b.onCommit = func() { f.saved(manifests) }
	}
	return nil
}

func (f *joinFiles) saved(manifests [2][]byte) {
	f.manifests = manifests
	for _, log := range f.logs {
		log.Saved()
	}
	f.part.db.limitJoinBacklog()
}

// save stages and commits b, without a position.
func (f *joinFiles) save(b *batch) error {
	if err := f.stage(b); err != nil || b.b.Empty() {
		return b.discard(err)
	}
	return b.commit(nil)
}

func (f *joinFiles) isMatched(value []byte) bool {
	return f.hasFlags && value[0]&Matched != 0
}

// splitRow returns the value of an encoded row. If the row has headers, it also returns its bytes from those on.
func (f *joinFiles) splitRow(encoded []byte) (headers, value []byte, err error) {
	d := rowcodec.Decoder{Rest: encoded}
	flags := d.Begin()
	d.Varint()
	if flags&rowcodec.HasHeaders != 0 {
		headers = d.Rest
		d.SkipHeaders()
	}
	if d.Err == nil && (flags&^rowcodec.HasHeaders != 0 || f.hasFlags && len(d.Rest) == 0) {
		d.Err = errors.New("the row is not a buffered record")
	}
	return headers, d.Rest, d.Err
}

// indexUnmatched brings the time index of an outer side up to date. Its entries are nearly in time order, which is cheap for Pebble.
func (f *joinFiles) indexUnmatched(b *batch, side int) error {
	log := f.logs[side]
	if !f.outer[side] || log.Tag == log.End() {
		return nil
	}
	err := log.Scan(log.Tag, func(key, row []byte) error {
		rowKey := unsafe.String(&key[0], len(key))
		_, value, err := f.splitRow(row)
		isMatched := err == nil && f.isMatched(value) // a malformed row is reported when it is due
		if isMatched || joinTime(rowKey) < f.trimmed[side] {
			return nil
		}
		if err := b.set(indexKind, sideIndexKey(side, joinTime(rowKey), rowKey), nil); err != nil {
			return err
		}
		return b.commitIfFull()
	})
	if err == nil {
		log.Tag = log.End()
	}
	return f.wrap("index unmatched join rows", err)
}

// sorted calls visit for every row in key order, until it returns false. visit must not retain row.
func (f *joinFiles) sorted(visit func(key string, row []byte) bool) error {
	return f.wrap(readJoinRows, joinfiles.Sorted(f.logs[:], visit))
}

// restoreJoin is Restore for a join. change returns the ith of n changelog records.
func (p *Partition) restoreJoin(n int, change func(i int) (key string, row []byte), pos Position, replayed timedRanges) error {
	f, err := p.openJoinFiles()
	if err != nil {
		return err
	}
	for from := 0; from < n; from += restoreChunkRows {
		if err := f.restoreLatest(from, min(from+restoreChunkRows, n), change); err != nil {
			return err
		}
	}
	b := p.newBatch()
	if err := f.stage(b); err != nil {
		return b.discard(err)
	}
	return b.commitReplayed(pos, false, replayed)
}
