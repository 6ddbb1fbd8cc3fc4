package streamtest

import (
	"fmt"

	"github.com/weirstream/weir/internal/dataflow/flow"
)

// Production retries transient errors without limit, but a test has to end.
const (
	maxRetries = 100
	backoffMs  = 100
)

// retry aborts the open transactions and reopens the tasks if err is transient.
// Until the step ends, workers then commit after each record, so that a service
// that fails often cannot prevent progress. It returns the error that stops the
// app, if any.
func (d *Driver) retry(err error) error {
	for err != nil {
		if !flow.IsTransient(err) || d.expectError {
			return err
		}
		if d.retries++; d.retries > maxRetries {
			return exhausted(err)
		}
		d.now += backoffMs
		workers := len(d.workers)
		d.stop(nil)
		err = d.start(workers)
	}
	d.applyTimeOverrides()
	return nil
}

func exhausted(err error) error {
	return fmt.Errorf("a transient error persists after %d attempts; in production the app would keep waiting: %w", maxRetries, err)
}

// blocked returns the transient error that keeps a task from decoding its next record.
func (d *Driver) blocked() error {
	for _, t := range d.tasks() {
		if err := t.TransientError(); err != nil {
			return err
		}
	}
	return nil
}

// drain processes and commits every record that has been sent, and moves the clock
// past the backoff of blocked tasks.
func (d *Driver) drain() {
	d.t.Helper()
	d.commit()
	var backoff flow.Backoff
	for attempts := 0; d.blocked() != nil; attempts++ {
		if attempts == maxRetries {
			d.fail(exhausted(d.blocked()))
			return
		}
		wait, _ := backoff.RecordFailure(d.blocked(), d.now)
		d.now += wait.Milliseconds()
		d.commit()
	}
}
