package store

import (
	"encoding/hex"
	"errors"
	"strconv"
	"strings"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/weirstream/weir/internal/store/joinfiles"
)

// joinsDir is the subdirectory for the rows of joins.
const joinsDir = "joins"

// joinLogName returns the name of the files of one join input. It starts with the partition's key prefix.
func joinLogName(prefix []byte, side int) string {
	return hex.EncodeToString(prefix) + "-" + strconv.Itoa(side)
}

// A joinSyncFS syncs the files of joins before Pebble flushes a memtable. Pebble has no write-ahead log, so this is the only way in which
// a manifest or a position becomes durable, and it cannot precede its rows. Workers therefore never wait for a sync.
type joinSyncFS struct {
	vfs.FS
	joins *joinfiles.Dir
}

// Unwrap implements vfs.FS.
func (f joinSyncFS) Unwrap() vfs.FS { return f.FS }

// Create implements vfs.FS.
func (f joinSyncFS) Create(name string, c vfs.DiskWriteCategory) (vfs.File, error) {
	if c != compactionCategory && strings.HasSuffix(name, ".sst") {
		if err := f.joins.Sync(); err != nil {
			return nil, err
		}
	}
	return f.FS.Create(name, c)
}

// discardIncompleteJoins deletes the partitions whose files are missing or too short. If their tasks found that out, each of them would
// restart all workers.
func (d *DB) discardIncompleteJoins() error {
	for name, m := range d.stores {
		if !m.Descriptor.usesJoinFiles() {
			continue
		}
		ranges, err := d.rangesOf(name, m.ID)
		if err != nil {
			return err
		}
		for _, r := range ranges {
			if err := d.discardIfIncomplete(r, rangePrefix(m.ID, r.Partition)); err != nil {
				return err
			}
		}
	}
	if d.health.committed.Load() == 0 {
		return nil
	}
	return d.Checkpoint() // their remaining files are deleted next
}

func (d *DB) discardIfIncomplete(r Range, prefix []byte) error {
	p := &Partition{db: d, prefix: prefix, name: r.Store, number: r.Partition}
	for side := range 2 {
		manifest, err := p.metadataRow(joinManifestKey+strconv.Itoa(side), readJoinRows)
		if err != nil {
			return err
		}
		_, err = d.joins.Open(joinLogName(prefix, side), manifest, nil)
		if corrupt, ok := errors.AsType[*joinfiles.CorruptError](err); ok {
			d.logDiscarded(&Failure{Path: corrupt.Path, Err: err}, map[string]Range{string(prefix): r})
			return d.write(func(b pebbleBatch) error { return b.DeleteRange(prefix, p.key(0xff, ""), nil) })
		}
	}
	return nil
}

// removeUnlistedJoinFiles deletes the files that no manifest lists. A crash or a repair can leave them.
func (d *DB) removeUnlistedJoinFiles() error {
	for _, name := range d.joins.Logs("") {
		encoded, side, _ := strings.Cut(name, "-")
		prefix, err := hex.DecodeString(encoded)
		if err != nil {
			continue // not Weir's
		}
		manifest, err := (&Partition{db: d, prefix: prefix}).metadataRow(joinManifestKey+side, readJoinRows)
		if err != nil {
			return err
		}
		if log, err := d.joins.Open(name, manifest, nil); err == nil { // a corrupt log is reported when its partition is used
			log.Saved()
		}
	}
	return d.joins.Checkpoint(func() error { return nil }) // all manifests are durable
}

// retireJoinFiles lets the next checkpoint delete the files of the partitions whose keys, which have the given prefix, were deleted.
func (d *DB) retireJoinFiles(prefix []byte) {
	for _, name := range d.joins.Logs(hex.EncodeToString(prefix)) {
		d.joins.Retire(name)
	}
}

// limitJoinBacklog starts a checkpoint if many files await one. Pebble sees too few of a join's bytes to flush by itself, so with a long
// CheckpointAge, expired rows would fill the disk.
func (d *DB) limitJoinBacklog() {
	if d.joins.TakeBacklog() {
		d.checkpoints.Go(func() { _ = d.Checkpoint() }) // Failure reports an error
	}
}
