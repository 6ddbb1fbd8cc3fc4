package main

import (
	"context"
	"errors"
	"fmt"
	"math"
	"path/filepath"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/weirstream/weir/internal/test/kit/measure"
	"github.com/weirstream/weir/internal/test/kit/proc"
)

// A sample holds the counters of a job and of all brokers. JIT compilation is left out of the CPU times: it ends in a long-running
// process, but not within a benchmark.
type sample struct {
	at          time.Time
	job, broker time.Duration
	producers   kadm.DescribedTransactions
}

func (r *run) sample(ctx context.Context) (s sample, err error) {
	s.at = time.Now()
	if s.job, _, err = proc.SplitCPU(r.child.Pid()); err != nil {
		return s, err
	}
	if s.broker, err = measure.BrokerCPU(r.brokerPIDs); err != nil {
		return s, err
	}
	listed, err := r.admin.ListTransactions(ctx, nil, nil)
	if err != nil {
		return s, err
	}
	var ids []string
	for id := range listed {
		if strings.Contains(id, r.id) {
			ids = append(ids, id)
		}
	}
	if len(ids) == 0 {
		return s, fmt.Errorf("cannot count commits: no transactional ID contains %s", r.id)
	}
	if s.producers, err = r.admin.DescribeTransactions(ctx, ids...); err != nil {
		return s, err
	}
	for _, p := range s.producers {
		err = errors.Join(err, p.Err)
	}
	return s, err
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
	before, err := r.sample(ctx)
	if err != nil {
		return err
	}
	peak := measure.WatchMemory(r.child.Pid())
	err = r.profiled(res, do)
	if res.PeakMiB = peak(); err != nil {
		return err
	}
	after, err := r.sample(ctx)
	if err != nil {
		return err
	}
	res.Seconds = after.at.Sub(before.at).Seconds()
	res.JobCPU = 100 * (after.job - before.job).Seconds() / res.Seconds
	res.BrokerCPU = 100 * (after.broker - before.broker).Seconds() / res.Seconds
	res.CommitsPerSecond = float64(transactionsBetween(before.producers, after.producers)) / res.Seconds
	return nil
}
