package state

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
)

// A keySpan is keys from the first to the second, both included.
type keySpan struct{ first, last []byte }

// Mend throws away what is damaged after a Failure that says so: the partitions
// of which rows were in the damaged file, or everything if that is wanted, or the
// only way. It says in the log which. Their rows are restored when they are leased
// again. No store may be in use.
func (d *DB) Mend(everything bool) error {
	d.releaseAll()
	why := d.health.why()
	if why == nil {
		return nil
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	if err := d.stop(); err != nil {
		return err
	}
	used := d.used
	keys, ok := why.keys.partitions()
	if ok = ok && !everything; ok {
		ok = d.cut(keys) == nil
	}
	if !ok {
		why.keys = keySpan{}
	}
	d.tell(why, used)
	if ok {
		return d.start()
	}
	return d.replace()
}

// partitions widens a span to all keys of the partitions that it touches. It
// returns false if it touches anything else.
func (s keySpan) partitions() (pebble.KeyRange, bool) {
	const length = 7 // of a range's prefix
	if len(s.first) < length || len(s.last) < length || s.first[0] != 'd' || s.last[0] != 'd' {
		return pebble.KeyRange{}, false
	}
	return pebble.KeyRange{Start: s.first[:length], End: []byte(successor(string(s.last[:length])))}, true
}

// cut drops the tables that hold keys of whole partitions, without reading those
// that hold nothing else.
func (d *DB) cut(keys pebble.KeyRange) error {
	o := engineOf(d).options
	o.DisableAutomaticCompactions, o.DisableTableStats = true, true // they would find the damage again
	defer func() { o.DisableAutomaticCompactions, o.DisableTableStats = false, false }()
	if err := d.start(); err != nil {
		return err
	}
	err := d.health.wait(func() error { return pebbleOf(d).Excise(context.Background(), keys) })
	if err == nil {
		err = d.health.wait(pebbleOf(d).Flush)
	}
	return errors.Join(err, d.stop())
}

// tell says what is thrown away, by store, of what was in use.
func (d *DB) tell(why *Failure, used map[string]Range) {
	const message = "state is damaged: it is thrown away, and restored from its changelog"
	lost := map[string][]int32{}
	for prefix, p := range used {
		keys, known := why.keys.partitions()
		if !known || bytes.Compare([]byte(prefix), keys.Start) >= 0 && bytes.Compare([]byte(prefix), keys.End) < 0 {
			lost[p.Store] = append(lost[p.Store], p.Partition)
		}
	}
	if len(lost) == 0 {
		d.log.Warn(message, "store", "all", "path", why.Path, "cause", why.Cause())
	}
	for store, partitions := range lost {
		slices.Sort(partitions)
		d.log.Warn(message, "store", store, "partition", partitions, "path", why.Path, "cause", why.Cause())
	}
}

// replaceable says what is damaged if a database could not be opened because of
// that; nil if the reason is another, or nothing was wrong.
func (d *DB) replaceable(err error) *Failure {
	switch {
	case err == nil || engineOf(d).lock == nil:
		return nil
	case pebble.IsCorruptionError(err), isUnreadable(err):
	case isOfDisk(err) && !errors.Is(err, fs.ErrNotExist), d.isForeign():
		return nil
	}
	if why := d.health.why(); why != nil && why.Damaged {
		return why
	}
	return &Failure{Dir: d.dir, Path: d.folder(), Damaged: true, Err: err}
}

// isForeign reports whether the database was written by something else than Weir,
// or by a later version of it.
func (d *DB) isForeign() bool {
	if _, err := d.fs.Stat(d.fs.PathJoin(d.folder(), "CURRENT")); err == nil {
		return true
	}
	format, err := atomicfs.ReadMarker(d.fs, d.folder(), "format-version")
	if err != nil {
		return true
	}
	version, err := strconv.ParseUint(format, 10, 64)
	return err == nil && pebble.FormatMajorVersion(version) > pebble.FormatNewest
}

// ofPebble matches the files that Pebble makes, except for its lock.
var ofPebble = regexp.MustCompile(`^(\d+\.(sst|log|blob|dbtmp)|\d+-\d+\.log|` +
	`(MANIFEST|OPTIONS|REMOTE-OBJ-CATALOG)-\d+|temporary\.\d+\.dbtmp|marker\..+)$`)

// replace begins with an empty database in the place of one that is of no use.
// Files that are not Pebble's stay.
func (d *DB) replace() error {
	names, err := d.fs.List(d.folder())
	if err != nil {
		return err
	}
	// The markers go first: without them, Pebble takes the rest for leftovers.
	slices.SortFunc(names, func(a, b string) int {
		return strings.Compare(strconv.FormatBool(!strings.HasPrefix(a, "marker.")), strconv.FormatBool(!strings.HasPrefix(b, "marker.")))
	})
	for _, name := range names {
		if !ofPebble.MatchString(name) {
			continue
		}
		if err := d.fs.Remove(d.fs.PathJoin(d.folder(), name)); err != nil {
			return fmt.Errorf("cannot remove a damaged database: %w", err)
		}
	}
	return d.start()
}
