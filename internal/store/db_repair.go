package store

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/vfs/atomicfs"

	"github.com/weirstream/weir/internal/store/keys"
)

// SharesPartitionsWith reports whether two failures may concern the same store partition.
func (f *Failure) SharesPartitionsWith(other *Failure) bool {
	x, knowsX := f.keys.partitions()
	y, knowsY := other.keys.partitions()
	return !knowsX || !knowsY || (bytes.Compare(x.Start, y.End) < 0 && bytes.Compare(y.Start, x.End) < 0)
}

// A keySpan is an inclusive key range.
type keySpan struct{ first, last []byte }

// Mend repairs a corrupt local database by deleting the store partitions that have rows in the corrupt file. Each
// deleted partition is logged, and is restored from its changelog topic when next used.
//
// If the everything argument is true, or a partial repair is impossible, Mend deletes the whole database. Call it after
// [DB.Failure] reports corruption, while no store is in use.
func (d *DB) Mend(everything bool) error {
	d.releaseAll()
	failure := d.health.firstFailure()
	if failure == nil {
		return nil
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	if err := d.stop(); err != nil {
		return err
	}
	used := d.used
	keys, ok := failure.keys.partitions()
	if ok = ok && !everything; ok {
		ok = d.excise(keys) == nil
	}
	if !ok {
		failure.keys = keySpan{}
	}
	d.logDiscarded(failure, used)
	if ok {
		err := d.start()
		next := d.asCorruption(err)
		if next == nil {
			return err
		}
		d.logDiscarded(next, nil) // too corrupt to open
	}
	return d.replace()
}

// partitions widens s to whole partitions. It returns false if s includes keys outside of partitions.
func (s keySpan) partitions() (pebble.KeyRange, bool) {
	const length = 7 // length of a rangePrefix
	if len(s.first) < length || len(s.last) < length || s.first[0] != 'd' || s.last[0] != 'd' {
		return pebble.KeyRange{}, false
	}
	return pebble.KeyRange{Start: s.first[:length], End: []byte(keys.PrefixEnd(string(s.last[:length])))}, true
}

// excise removes a range of whole partitions without reading the sstables that lie entirely within it.
func (d *DB) excise(keys pebble.KeyRange) error {
	o := engineOf(d).options
	o.DisableAutomaticCompactions, o.DisableTableStats = true, true // both would hit the corruption again
	defer func() { o.DisableAutomaticCompactions, o.DisableTableStats = false, false }()
	if err := d.startPebble(); err != nil {
		return err
	}
	err := d.health.wait(func() error { return pebbleOf(d).Excise(context.Background(), keys) })
	if err == nil {
		err = d.health.flush(pebbleOf(d).AsyncFlush)
	}
	return errors.Join(err, d.stop())
}

// logDiscarded logs which of the used partitions are discarded, one line per store. used is nil if the database cannot be opened.
func (d *DB) logDiscarded(failure *Failure, used map[string]Range) {
	const message = "discarding corrupt local state; it will be restored from the changelog"
	lost := map[string][]int32{}
	for prefix, p := range used {
		keys, known := failure.keys.partitions()
		if !known || bytes.Compare([]byte(prefix), keys.Start) >= 0 && bytes.Compare([]byte(prefix), keys.End) < 0 {
			lost[p.Store] = append(lost[p.Store], p.Partition)
		}
	}
	if len(lost) == 0 {
		stores := "all"
		if _, known := failure.keys.partitions(); known && used != nil {
			stores = "none in use"
		}
		d.log.Warn(message, "store", stores, "path", failure.Path, "cause", failure.Cause())
	}
	for store, partitions := range lost {
		slices.Sort(partitions)
		d.log.Warn(message, "store", store, "partition", partitions, "path", failure.Path, "cause", failure.Cause())
	}
}

// asCorruption returns a Failure if err, from opening the database, indicates corruption. Otherwise it returns nil.
func (d *DB) asCorruption(err error) *Failure {
	switch {
	case err == nil || engineOf(d).lock == nil:
		return nil
	case pebble.IsCorruptionError(err), isUnreadable(err):
	case isOSError(err) && !errors.Is(err, fs.ErrNotExist), d.isForeign():
		return nil
	}
	if failure := d.health.firstFailure(); failure != nil && failure.Damaged {
		return failure
	}
	return &Failure{Dir: d.dir, Path: d.pebbleDir(), Damaged: true, Err: err}
}

// isForeign reports whether the database was written by another program, or in a format that the linked Pebble cannot read.
// A readable format above pebbleFormat is not foreign: Weir versions that request Pebble's newest format write it.
func (d *DB) isForeign() bool {
	if _, err := d.fs.Stat(d.fs.PathJoin(d.pebbleDir(), "CURRENT")); err == nil {
		return true
	}
	format, err := atomicfs.ReadMarker(d.fs, d.pebbleDir(), "format-version")
	if err != nil {
		return true
	}
	version, err := strconv.ParseUint(format, 10, 64)
	return err == nil && pebble.FormatMajorVersion(version) > pebble.FormatNewest
}

// pebbleFileName matches the files that Pebble creates, except its lock file.
var pebbleFileName = regexp.MustCompile(`^(\d+\.(sst|log|blob|dbtmp)|\d+-\d+\.log|` +
	`(MANIFEST|OPTIONS|REMOTE-OBJ-CATALOG)-\d+|temporary\.\d+\.dbtmp|marker\..+)$`)

// replace deletes Pebble's files and opens an empty database. Files that are not Weir's are kept.
func (d *DB) replace() error {
	names, err := d.fs.List(d.pebbleDir())
	if err != nil {
		return err
	}
	// Delete the marker files first: without them, Pebble treats the remaining files as obsolete.
	slices.SortFunc(names, func(a, b string) int {
		return strings.Compare(strconv.FormatBool(!strings.HasPrefix(a, "marker.")), strconv.FormatBool(!strings.HasPrefix(b, "marker.")))
	})
	for _, name := range names {
		if !pebbleFileName.MatchString(name) {
			continue
		}
		if err := d.fs.Remove(d.fs.PathJoin(d.pebbleDir(), name)); err != nil {
			return fmt.Errorf("cannot remove the corrupt database: %w", err)
		}
	}
	return d.start()
}
