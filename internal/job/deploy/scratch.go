package deploy

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"sync"
)

// trashName is the directory in Options.Dir for scratch space that no deployment uses any more.
const trashName = "deploy.trash"

func (d *deployment) openScratch() (err error) {
	if d.opts.Dir != "" {
		d.dir = filepath.Join(d.opts.Dir, "deploy-"+d.job.Plan.App)
		err = os.MkdirAll(d.dir, 0o700)
	} else {
		d.dir, err = os.MkdirTemp("", "weir-deploy-")
	}
	if err != nil {
		return fmt.Errorf("cannot create a scratch directory; set state-dir or TMPDIR: %w", err)
	}
	return nil
}

// closeScratch ignores errors, by which only space is lost.
func (d *deployment) closeScratch(outcome error) {
	if d.opts.Dir != "" && outcome != nil && !errors.Is(outcome, errNoSpace) { // the next attempt uses the copies
		return
	}
	if trash := filepath.Join(d.opts.Dir, trashName); d.opts.Dir != "" && d.opts.LeaveTrash && outcome == nil {
		_ = os.MkdirAll(trash, 0o700)
		_ = os.Rename(d.dir, filepath.Join(trash, d.lease.current().ID))
	}
	_ = os.RemoveAll(d.dir)
}

// EmptyTrash begins to delete what deployments with LeaveTrash have left, and returns a function that waits for that. The scratch space
// has copies of the kept stores, so deleting it before the instances start would make the pause depend on their size.
func (o Options) EmptyTrash() (wait func()) {
	var deletion sync.WaitGroup
	if o.Dir != "" {
		deletion.Go(func() { _ = os.RemoveAll(filepath.Join(o.Dir, trashName)) }) // only space is lost
	}
	return deletion.Wait
}
