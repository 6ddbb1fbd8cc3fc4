package joinfiles

import (
	"errors"
	"io/fs"
	"maps"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"

	"github.com/cockroachdb/pebble/v2/vfs"
	"golang.org/x/sync/errgroup"

	"github.com/weirstream/weir/internal/data/durable"
)

// Limits are the sizes of a Dir and its logs. Only tests change them.
type Limits struct {
	OpenFiles    int
	SegmentBytes int64 // least size of a full segment
	BacklogBytes int64 // see Dir.TakeBacklog
	RingBytes    int64 // of the clusters of all logs

	// These are part of the file format.
	PageEntries int // index entries per page, and pages per section
	HashMask    uint64
}

// A Dir holds the files of all logs of a database. A file belongs to one log, whose name it starts with. It is safe for concurrent use.
type Dir struct {
	Limits Limits

	fs     vfs.FS
	path   string
	credit atomic.Int64 // bytes of filters that may be loaded; see run.loadSummary

	syncMu  sync.Mutex // held during Sync
	syncErr error

	mu       sync.Mutex                 // guards the fields below, and those of the files; never held during I/O
	logs     map[string]map[int64]*file // by name and file number
	rings    map[string]*file           // the file of clusters among those, by log
	open     map[*file]vfs.File
	unsynced map[*file]int64 // the value of writes after the file's last write
	writes   int64
	obsolete []*file
	last     int64 // greatest file number
	bytes    int64
	backlog  int64 // bytes that were written or became obsolete since the last checkpoint began
}

var fileName = regexp.MustCompile(`^(.+)-(\d{1,18})\.(rows|index|cache)$`)

// OpenDir lists the files in path. The directory is created with its first file.
func OpenDir(files vfs.FS, path string) (*Dir, error) {
	d := &Dir{
		Limits: Limits{
			OpenFiles: 512, SegmentBytes: 2 << 20, BacklogBytes: 256 << 20, RingBytes: 4 << 30, PageEntries: 128, HashMask: 1<<64 - 1,
		},
		fs: files, path: path, logs: map[string]map[int64]*file{}, open: map[*file]vfs.File{}, unsynced: map[*file]int64{},
		rings: map[string]*file{},
	}
	names, err := files.List(path)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, err
	}
	for _, name := range names {
		parts := fileName.FindStringSubmatch(name)
		if parts == nil {
			continue
		}
		number, _ := strconv.ParseInt(parts[2], 10, 64)
		f := d.add(parts[1], number, name)
		info, err := files.Stat(f.path)
		if err != nil {
			return nil, err
		}
		f.size, f.listed = info.Size(), true
		d.bytes += f.size
	}
	return d, nil
}

func (d *Dir) add(log string, number int64, name string) *file {
	f := &file{dir: d, number: number, path: d.fs.PathJoin(d.path, name)}
	if d.logs[log] == nil {
		d.logs[log] = map[int64]*file{}
	}
	d.logs[log][number], d.last = f, max(d.last, number)
	return f
}

// newFile registers a file, which its first write creates.
func (d *Dir) newFile(log, extension string) *file {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.addNext(log, extension)
}

func (d *Dir) addNext(log, extension string) *file {
	return d.add(log, d.last+1, log+"-"+strconv.FormatInt(d.last+1, 10)+extension)
}

// find returns a file of a log, or nil if it is missing or shorter than size.
func (d *Dir) find(log string, number, size int64) *file {
	d.mu.Lock()
	defer d.mu.Unlock()
	if f := d.logs[log][number]; f != nil && f.size >= size {
		return f
	}
	return nil
}

// Logs returns the names with the given prefix of the logs that have files.
func (d *Dir) Logs(prefix string) (names []string) {
	d.mu.Lock()
	defer d.mu.Unlock()
	for name := range d.logs {
		if strings.HasPrefix(name, prefix) {
			names = append(names, name)
		}
	}
	return names
}

// Bytes returns the size of all files, including obsolete ones.
func (d *Dir) Bytes() int64 {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.bytes
}

// BytesOf returns the size of a log's files.
func (d *Dir) BytesOf(log string) (n int64) {
	d.mu.Lock()
	defer d.mu.Unlock()
	for _, f := range d.logs[log] {
		n += f.size
	}
	return n
}

// Retire makes all files of a log obsolete. The caller must have deleted its manifest.
func (d *Dir) Retire(log string) { d.retain(log, nil) }

// minFileBacklog is what an obsolete file adds to the backlog at least, so that their number is limited too.
const minFileBacklog = 64 << 10

func (d *Dir) retain(log string, keep map[*file]bool) {
	d.mu.Lock()
	defer d.mu.Unlock()
	for _, f := range d.logs[log] {
		if !keep[f] {
			d.retire(log, f)
		}
	}
}

// retire makes a file obsolete. The caller holds d.mu.
func (d *Dir) retire(log string, f *file) {
	d.obsolete = append(d.obsolete, f)
	d.backlog += max(f.size, minFileBacklog)
	if d.rings[log] == f {
		delete(d.rings, log)
	}
	delete(d.logs[log], f.number)
	if len(d.logs[log]) == 0 {
		delete(d.logs, log)
	}
}

// TakeBacklog reports whether so much awaits a sync or its deletion that the caller must start a checkpoint.
func (d *Dir) TakeBacklog() bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.backlog < d.Limits.BacklogBytes {
		return false
	}
	d.backlog = 0
	return true
}

// Checkpoint calls flush, which must make all saved manifests durable, and then deletes the files that were obsolete before. Until then,
// a crash could bring back a manifest that needs them.
func (d *Dir) Checkpoint(flush func() error) error {
	d.mu.Lock()
	obsolete := d.obsolete
	d.obsolete, d.backlog = nil, 0
	d.mu.Unlock()
	if err := flush(); err != nil {
		return err
	}
	for _, f := range obsolete {
		if err := f.remove(); err != nil {
			return err
		}
	}
	return nil
}

// concurrentSyncs lets the file system combine the journal commits of several files.
const concurrentSyncs = 16

// Sync makes all finished writes durable. It must precede the write that makes a manifest durable.
//
// A failure is permanent, because the operating system may report a lost write to only one caller.
func (d *Dir) Sync() error {
	d.syncMu.Lock()
	defer d.syncMu.Unlock()
	if d.syncErr == nil {
		d.syncErr = d.syncWritten()
	}
	return d.syncErr
}

func (d *Dir) syncWritten() error {
	d.mu.Lock()
	files, writes := slices.Collect(maps.Keys(d.unsynced)), d.writes
	created := slices.ContainsFunc(files, func(f *file) bool { return !f.listed })
	d.mu.Unlock()
	var syncs errgroup.Group
	syncs.SetLimit(concurrentSyncs)
	for _, f := range files {
		syncs.Go(f.sync)
	}
	if created {
		syncs.Go(func() error { return durable.SyncDir(d.fs, d.path) })
		syncs.Go(func() error { return durable.SyncDir(d.fs, d.fs.PathDir(d.path)) })
	}
	if err := syncs.Wait(); err != nil {
		return err
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	for _, f := range files {
		f.listed = true
		if d.unsynced[f] <= writes {
			delete(d.unsynced, f)
		}
	}
	return nil
}

// Close closes all files. One that is in use, because the disk hangs, is closed when its operation returns.
func (d *Dir) Close() error {
	d.mu.Lock()
	d.Limits.OpenFiles = 0
	surplus := d.takeSurplus()
	d.mu.Unlock()
	return closeAll(surplus)
}

// takeSurplus returns the idle descriptors that exceed the limit. The choice is random, as are the reads. The caller holds d.mu.
func (d *Dir) takeSurplus() (surplus []vfs.File) {
	if len(d.open) <= d.Limits.OpenFiles {
		return nil
	}
	for f, handle := range d.open {
		if f.users == 0 {
			surplus = append(surplus, handle)
			delete(d.open, f)
		}
		if len(d.open) <= d.Limits.OpenFiles {
			break
		}
	}
	return surplus
}

func closeAll(handles []vfs.File) (err error) {
	for _, handle := range handles {
		err = errors.Join(err, handle.Close())
	}
	return err
}
