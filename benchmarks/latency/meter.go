package main

import (
	"context"
	"errors"
	"fmt"
	"math"
	"path/filepath"
	"strings"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/weirstream/weir/internal/test/kit/measure"
)

// producers describes the job's transactional producers.
func (r *run) producers(ctx context.Context) (kadm.DescribedTransactions, error) {
	listed, err := r.admin.ListTransactions(ctx, nil, nil)
	if err != nil {
		return nil, err
	}
	var ids []string
	for id := range listed {
		if strings.Contains(id, r.id) {
			ids = append(ids, id)
		}
	}
	if len(ids) == 0 {
		return nil, fmt.Errorf("cannot count commits: no transactional ID contains %s", r.id)
	}
	producers, err := r.admin.DescribeTransactions(ctx, ids...)
	for _, p := range producers {
		err = errors.Join(err, p.Err)
	}
	return producers, err
}

// transactionsBetween counts transactions from outside, in the same way for all systems: with transaction.version 2, the end of each one
// raises its producer's epoch. The count is too low if a producer has used up its epochs more than once.
func transactionsBetween(before, after kadm.DescribedTransactions) (count int) {
	for id, p := range after {
		earlier, existed := before[id]
		count += int(p.ProducerEpoch) - int(earlier.ProducerEpoch)
		if existed && earlier.ProducerID != p.ProducerID { // the epochs were used up, and began again at zero
			count += math.MaxInt16
		}
	}
	return count
}

// profiled makes a Go job write a CPU profile during do, if the settings ask for that.
func (r *run) profiled(res *result, do func() error) error {
	if r.profileDir == "" || r.system == kstreams {
		return do()
	}
	name := fmt.Sprintf("%s-%s-%d.pprof", r.system, res.Case, r.rep)
	if _, err := fmt.Fprintln(r.control, filepath.Join(r.profileDir, name)); err != nil {
		return err
	}
	err := do()
	_, errStop := fmt.Fprintln(r.control)
	return errors.Join(err, errStop)
}

// metered adds the cost of the time that do takes to a result.
func (r *run) metered(ctx context.Context, res *result, do func() error) error {
	before, err := r.producers(ctx)
	if err != nil {
		return err
	}
	used, err := measure.Meter{Job: r.child.Pid(), Brokers: r.brokerPIDs}.Measure(func() error { return r.profiled(res, do) })
	if err != nil {
		return err
	}
	after, err := r.producers(ctx)
	res.Seconds, res.PeakMiB = used.Elapsed.Seconds(), used.PeakMiB
	res.JobCPU, res.BrokerCPU = 100*used.Job.Seconds()/res.Seconds, 100*used.Brokers.Seconds()/res.Seconds
	res.CommitsPerSecond = float64(transactionsBetween(before, after)) / res.Seconds
	return err
}
