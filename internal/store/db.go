package store

import (
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"log/slog"
	"maps"
	"runtime"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/bloom"
	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/weirstream/weir/internal/data/disk"
	"github.com/weirstream/weir/internal/data/durable"
	"github.com/weirstream/weir/internal/store/compaction"
	"github.com/weirstream/weir/internal/store/joinfiles"
	"github.com/weirstream/weir/internal/store/packed"
)

// Options configure the location and memory budget of a DB.
type Options struct {
	Dir         string       // the state directory
	FS          vfs.FS       // default: the operating system's file system
	MemoryLimit int64        // bytes for the block cache and memtables; default: 128 MiB
	Logger      *slog.Logger // default: slog.Default()
	// Owned confirms that the directory belongs to the application. Open then replaces a database that is too corrupt
	// to open with an empty one.
	Owned bool
}

// A DB holds the local state of one instance in a single Pebble database, in which each store partition owns a key
// range. The rows of joins are in files beside it. It is safe for concurrent use.
//
// The first disk failure, even one in Pebble's background work, blocks all further writes, and so leaves the disk as a crash would. The
// workers abort their transactions and stop. What follows depends on the failure:
//
//   - After corruption, such as a bad checksum or a missing file, the engine calls [DB.Mend], and restores the deleted partitions
//     without restarting the process.
//   - After any other failure, such as a full disk, the application exits with the cause and the remedy.
//   - A write, a sync or a change of a directory that takes a minute counts as such a failure. Pebble watches its own files, and
//     timeoutFS the others.
type DB struct {
	engine      any       // *engine; untyped to keep Pebble out of the exported API
	health      *health   // replaced whenever Pebble is reopened
	diskMonitor io.Closer // stops the disk health checks
	log         *slog.Logger
	fs          vfs.FS // while the database is open, use health.fs, which detects a hung disk
	dir         string

	joins       *joinfiles.Dir // replaced whenever Pebble is reopened
	checkpoints sync.WaitGroup // started by limitJoinBacklog

	pageSize   int // page size for packed rows, in bytes
	queryBytes int64

	files atomic.Int64 // counter for scratchFile names

	viewsMu sync.RWMutex      // not a sync.Map, whose generic internals would be compiled in every application package
	views   map[viewKey]*View // of leased partitions

	reads      atomic.Int64 // accumulated read cost; see compaction.L0Policy
	spilled    atomic.Int64 // total size of the spill files, in bytes
	spillLimit int64

	openFiles  openFileLimits
	spillFiles atomic.Int64 // number of open spill files

	mu     sync.Mutex            // guards the fields below
	leases map[string]*Partition // by key prefix
	used   map[string]Range      // partitions leased since Pebble was opened, by key prefix
	stores map[string]storeMeta
}

// ErrLeased is returned when another task of this instance still owns the store partition.
var ErrLeased = errors.New("the partition's state is still in use by another task of this instance")

const defaultMemory = 128 << 20

// Open opens or creates the database. It fails if another process has it open or if its format version is unsupported.
func Open(o Options) (*DB, error) {
	if o.FS == nil {
		o.FS = vfs.Default
	}
	if o.Logger == nil {
		o.Logger = slog.Default()
	}
	if o.MemoryLimit <= 0 {
		o.MemoryLimit = defaultMemory
	}
	e := &engine{options: pebbleOptions(o.MemoryLimit)}
	e.cache = e.options.Cache
	d := &DB{
		engine: e, log: o.Logger, fs: o.FS, dir: o.Dir, leases: map[string]*Partition{},
		pageSize: packed.PageSizeFor(o.MemoryLimit), spillLimit: spillFactor * o.MemoryLimit, queryBytes: o.MemoryLimit / 4,
	}
	d.openFiles = divideOpenFiles(disk.OpenFileLimit())
	e.options.MaxOpenFiles = d.openFiles.pebble
	err := d.lockDir()
	if err == nil {
		err = d.start()
	}
	if failure := d.asCorruption(err); failure != nil && o.Owned {
		d.logDiscarded(failure, nil)
		err = d.replace()
	}
	if err != nil {
		return nil, errors.Join(AtDirectory(o.Dir, fmt.Errorf("cannot open the database: %w", err)), d.unlock())
	}
	return d, nil
}

// openFileLimits says how many descriptors each kind of file may keep open.
type openFileLimits struct{ pebble, joins, spill int }

// divideOpenFiles divides the limit of the process. Three eighths remain for connections, files in use and the application. Joins get
// the least, because reopening one of their files reads nothing, whereas Pebble must read an sstable's footer again.
func divideOpenFiles(limit int) openFileLimits {
	return openFileLimits{pebble: min(limit/4, 1000), joins: limit / 8, spill: limit / 4}
}

// pebbleOptions keeps Pebble's default block size of 4 KiB. Pebble counts a block with 100 deletions as dense with tombstones, and the
// compactions of such sstables are not delayed. Larger blocks reach that count more often, and so cost more CPU time in compactions.
func pebbleOptions(memoryLimit int64) *pebble.Options {
	// Pebble reserves memtables out of the block cache, so the cache must be larger than the memtables or every lookup
	// would read and decompress a block. Both use the C allocator, which retains about twice the memory in use, so
	// together they get half of the limit.
	memtable := min(max(memoryLimit/10, 256<<10), 64<<20)
	// Further compactions borrow from the fifth of the cache that memtables cannot take. Pebble starts them only for a backlog.
	compactions := compaction.MaxConcurrency(runtime.GOMAXPROCS(0), memtable)
	opts := &pebble.Options{
		CompactionConcurrencyRange:  func() (lower, upper int) { return 1, compactions },
		Cache:                       pebble.NewCache(5 * memtable),
		DisableWAL:                  true,
		FormatMajorVersion:          pebbleFormat,
		MemTableSize:                uint64(memtable),
		MemTableStopWritesThreshold: 4,
		L0CompactionThreshold:       2 * compaction.MinSublevels,
		// Leave headroom for when compactions fall behind, such as after a large restore. A write stall would also
		// block shutdown, which flushes the memtables.
		L0StopWritesThreshold: compaction.MaxSublevels + 40,
	}
	for i := range opts.Levels {
		opts.Levels[i].FilterPolicy = bloom.FilterPolicy(10)
		opts.Levels[i].Compression = pebbleCompression
	}
	return opts
}

// pebbleDir returns the directory of Pebble's files.
func (d *DB) pebbleDir() string { return d.fs.PathJoin(d.dir, "pebble") }

func (d *DB) lockDir() (err error) {
	if err := durable.MkdirPrivate(d.fs, d.pebbleDir()); err != nil {
		return err
	}
	if err := durable.Restrict(d.fs, d.fs.PathJoin(d.dir, joinsDir)); err != nil {
		return err
	}
	var file *fs.PathError
	if engineOf(d).lock, err = pebble.LockDirectory(d.pebbleDir(), d.fs); err != nil && !errors.As(err, &file) {
		err = fmt.Errorf("%w; is the state directory in use by another process? Each process needs its own", err)
	}
	return err
}

// unlock releases the block cache and the directory lock of a closed database.
func (d *DB) unlock() error {
	e := engineOf(d)
	e.cache.Unref()
	if e.lock == nil {
		return nil
	}
	return e.lock.Close()
}

// start opens the database for use.
func (d *DB) start() error {
	if err := d.startPebble(); err != nil {
		return err
	}
	err := d.discardIncompleteJoins()
	if err == nil {
		err = d.removeUnlistedJoinFiles()
	}
	if err != nil {
		return errors.Join(err, d.stop())
	}
	return nil
}

// startPebble opens Pebble and loads the store descriptors. It reads no key of a partition, which may be corrupt.
func (d *DB) startPebble() (err error) {
	e := engineOf(d)
	d.health = newHealth(d.dir, d.pebbleDir(), d.fs, d.log)
	d.joins, err = joinfiles.OpenDir(d.health.fs, d.fs.PathJoin(d.dir, joinsDir))
	if err != nil {
		return err
	}
	d.joins.Limits.OpenFiles = min(d.joins.Limits.OpenFiles, d.openFiles.joins)
	watched, unwatch := vfs.WithDiskHealthChecks(joinSyncFS{d.fs, d.joins}, slowAfter, nil, d.health.onSlowDisk)
	d.diskMonitor = unwatch
	e.options.FS, e.options.Lock = failStopFS{watched, d.health}, e.lock
	e.options.Logger, e.options.LoggerAndTracer, e.options.EventListener = d.health, nil, listener(d.health)
	compactions := compaction.NewScheduler(e.cache)
	e.options.Experimental.CompactionScheduler = compactions
	if e.pebble, err = openPebble(d.pebbleDir(), e.options); err != nil {
		return errors.Join(err, unwatch.Close())
	}
	compactions.Start(compaction.NewL0Policy(e.pebble, &d.reads))
	e.options.EnsureDefaults()
	d.health.markOpen()
	d.used = map[string]Range{}
	if d.stores, err = readStores(e.pebble); err == nil {
		err = d.removeScratchFiles()
	}
	if err != nil {
		return errors.Join(err, d.stop())
	}
	return nil
}

// openPebble wraps pebble.Open, which panics on some corrupt manifests.
func openPebble(folder string, o *pebble.Options) (db *pebble.DB, err error) {
	defer func() {
		if p := recover(); p != nil {
			err = fmt.Errorf("panic: %v", p)
		}
	}()
	return pebble.Open(folder, o)
}

// stop closes Pebble. Close errors are ignored if the database has already failed.
func (d *DB) stop() error {
	d.checkpoints.Wait()
	if !d.health.drain() {
		_ = d.joins.Close()             // the database has failed
		return engineOf(d).lock.Close() // Pebble is stuck and cannot be closed; release its lock reference
	}
	err := errors.Join(d.closePebble(), d.joins.Close(), d.diskMonitor.Close())
	if d.health.firstFailure() != nil {
		return nil
	}
	return err
}

// closePebble closes Pebble and recovers from the panic that occurs if a failure left resources open.
func (d *DB) closePebble() (err error) {
	defer d.health.recoverIfFailed()
	return pebbleOf(d).Close()
}

// Checkpoint flushes the memtables, which makes all previous writes durable, and deletes the expired files of joins. If there is nothing
// to do, it does not touch the disk.
func (d *DB) Checkpoint() error {
	h, joins, startFlush := d.health, d.joins, pebbleOf(d).AsyncFlush
	flush := func() error {
		// Pebble replaces its memtable and syncs its manifest even if there is nothing to flush.
		committed := h.committed.Load()
		if committed == h.flushed.Load() {
			return nil
		}
		if err := h.flush(startFlush); err != nil {
			return err
		}
		h.flushed.Store(committed) // if a concurrent call has stored more, this costs one more flush
		return nil
	}
	return h.wait(func() error { return joins.Checkpoint(flush) })
}

// Look checks that the database directory still exists. If it was deleted, Look marks the database as failed, which
// closes the channel returned by [DB.Failed]. Writes alone do not detect this, because open files stay writable after
// deletion.
func (d *DB) Look() { d.health.checkDirMissing() }

// Failed returns a channel that is closed when the database fails. Failure returns the cause.
func (d *DB) Failed() <-chan struct{} { return d.health.failed }

// Failure returns the error that made the database unusable, or nil if it is healthy.
func (d *DB) Failure() *Failure { return d.health.firstFailure() }

// Close releases all store partitions, then flushes and closes the database. No state store may be in use. If the
// database has failed, unflushed rows are lost locally and are restored from their Kafka changelog topic when next
// needed.
func (d *DB) Close() error {
	d.releaseAll()
	var err error
	if d.health.firstFailure() == nil {
		err = d.joins.Checkpoint(func() error { return d.health.flush(pebbleOf(d).AsyncFlush) })
	}
	d.health.closing.Store(true)
	return errors.Join(err, d.stop(), d.unlock())
}

func (d *DB) releaseAll() {
	d.mu.Lock()
	leased := slices.Collect(maps.Values(d.leases))
	d.mu.Unlock()
	for _, p := range leased {
		p.Release()
	}
}

// DropCachedBlocks empties Pebble's block cache, which later reads fill again.
func (d *DB) DropCachedBlocks() {
	cache := engineOf(d).cache
	release := cache.Reserve(int(cache.MaxSize()))
	release()
}

// DiskBytes returns the size of the database files in bytes, or 0 while the database is failed or under repair.
func (d *DB) DiskBytes() uint64 {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.health.firstFailure() != nil {
		return 0
	}
	return pebbleOf(d).Metrics().DiskSpaceUsage() + uint64(d.spilled.Load()+d.joins.Bytes())
}

// Lease gives the caller exclusive use of one partition of the state store described by desc, until
// [Partition.Release]. It returns ErrLeased if another task is using the partition, and another error if the store's
// data on disk was written with an incompatible kind or encoding.
func (d *DB) Lease(desc Descriptor, partition int32) (*Partition, error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	id, err := d.storeID(desc)
	if err != nil {
		return nil, err
	}
	prefix := rangePrefix(id, partition)
	if d.leases[string(prefix)] != nil {
		return nil, fmt.Errorf("store %s, partition %d: %w", desc.Name, partition, ErrLeased)
	}
	p := &Partition{db: d, desc: desc, prefix: prefix, name: desc.Name, number: partition, held: true}
	p.view.part = p
	d.leases[string(prefix)], d.used[string(prefix)] = p, Range{Store: desc.Name, Partition: partition}
	d.addView(&p.view)
	return p, nil
}

func (d *DB) release(prefix []byte) {
	d.mu.Lock()
	defer d.mu.Unlock()
	delete(d.leases, string(prefix))
}

// storePrefix returns the prefix of all keys of a store.
func storePrefix(id uint16) []byte { return binary.BigEndian.AppendUint16([]byte{'d'}, id) }

// rangePrefix returns the prefix of all keys of a store partition.
func rangePrefix(id uint16, partition int32) []byte {
	return binary.BigEndian.AppendUint32(storePrefix(id), uint32(partition))
}
