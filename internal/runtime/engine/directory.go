package engine

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/google/uuid"

	"github.com/weirstream/weir/internal/kafka/client"
	"github.com/weirstream/weir/state"
)

// A directory is the state directory of an instance: locked while it runs, and
// the keeper of its identity.
type directory struct {
	path   string
	fs     vfs.FS
	lock   io.Closer
	record record
	owned  bool // it has said before that it is this app's

	lasting bool // the instance id was there before: the next start has it again

	illegible error // why it does not say whose it is, though it should

	opening chan struct{}
	catalog *client.Catalog
}

// A record is what instance.json holds.
type record struct {
	App      string `json:"app"`      // whose state it is
	Instance string `json:"instance"` // the instance id
	Workers  int    `json:"workers"`  // the most that it had since unused ones were ended: as many transactional ids were used
	// Former instance ids, and the most workers that each had.
	Former map[string]int `json:"former,omitempty"`
}

// rename takes up another instance id, perhaps a former one.
func (r *record) rename(instance string) {
	if r.Former == nil {
		r.Former = map[string]int{}
	}
	if r.Instance != "" {
		r.Former[r.Instance] = r.Workers
	}
	r.Instance, r.Workers = instance, r.Former[instance]
	delete(r.Former, instance)
}

// unused lists the workers, by the names in their transactional ids, that may have
// left a transaction open and are none of the workers now.
func (r *record) unused(workers int) (names []string) {
	for i := workers; i < r.Workers; i++ {
		names = append(names, workerName(r.Instance, i))
	}
	for instance, n := range r.Former {
		for i := range n {
			names = append(names, workerName(instance, i))
		}
	}
	return names
}

// concurrentOpens is how many tasks of an instance are opened, and so restored,
// at a time.
const concurrentOpens = 4

// openDirectory locks the directory, and reads or makes the instance id. An
// instance without a directory has a new id each time.
func openDirectory(files vfs.FS, path, app, instance string, workers int) (*directory, error) {
	d := &directory{path: path, fs: files, record: record{Instance: instance}, opening: make(chan struct{}, concurrentOpens)}
	if files == nil {
		d.fs = vfs.Default
	}
	if path == "" {
		if instance == "" {
			d.record.Instance = uuid.NewString()
		}
		d.lasting = instance != ""
		d.record.Workers = workers
		return d, nil
	}
	if err := d.fs.MkdirAll(path, 0o755); err != nil {
		return nil, state.AtDirectory(path, err)
	}
	lock, err := d.fs.Lock(filepath.Join(path, "lock"))
	var file *fs.PathError
	if errors.As(err, &file) {
		return nil, state.AtDirectory(path, err)
	} else if err != nil {
		return nil, fmt.Errorf("state directory %s is in use by another process; each instance needs its own: %w", path, err)
	}
	d.lock = lock
	if err := d.identify(app, instance, workers); err != nil {
		return nil, errors.Join(state.AtDirectory(path, err), lock.Close())
	}
	return d, nil
}

func (d *directory) identify(app, instance string, workers int) error {
	var kept record
	f, err := d.fs.Open(filepath.Join(d.path, recordName))
	switch {
	case errors.Is(err, os.ErrNotExist):
	case err != nil:
		return err
	default:
		b, err := io.ReadAll(f)
		if err := errors.Join(err, f.Close()); err != nil {
			return err
		}
		if err := json.Unmarshal(b, &kept); err != nil { // as after some power cuts
			kept, d.illegible = record{}, fmt.Errorf("%s: %w", recordName, err)
		}
	}
	if kept.App != "" && kept.App != app {
		return fmt.Errorf("it holds the state of app %s, and this is %s: each app needs its own", kept.App, app)
	}
	d.owned, d.lasting = kept.App != "", instance != "" || kept.Instance != ""
	switch {
	case instance == "" && kept.Instance == "":
		kept.Instance = uuid.NewString()
	case instance != "" && kept.Instance != instance:
		kept.rename(instance)
	}
	kept.App = app
	kept.Workers = max(kept.Workers, workers)
	d.record = kept
	return d.save()
}

// ended forgets the workers that unused lists: nothing of theirs is open any more.
func (d *directory) ended(workers int) error {
	d.record.Workers, d.record.Former = workers, nil
	if d.path == "" {
		return nil
	}
	return d.save()
}

const recordName = "instance.json"

// save replaces instance.json as a whole.
func (d *directory) save() error {
	name := filepath.Join(d.path, recordName)
	b, err := json.MarshalIndent(d.record, "", "  ")
	if err != nil {
		return err
	}
	f, err := d.fs.Create(name+".new", vfs.WriteCategoryUnspecified)
	if err != nil {
		return err
	}
	_, err = f.Write(append(b, '\n'))
	if err := errors.Join(err, f.Sync(), f.Close()); err != nil {
		return err
	}
	return d.fs.Rename(name+".new", name)
}

func (d *directory) close() error {
	if d.lock == nil {
		return nil
	}
	return d.lock.Close()
}
