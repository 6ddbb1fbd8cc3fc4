package main

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/weirstream/weir/internal/test/kit/measure"
	"github.com/weirstream/weir/internal/test/kit/proc"
)

// A sample holds the CPU time of a job and of all brokers. JIT compilation is left out of both: it ends in a long-running process,
// but not within a benchmark.
type sample struct {
	at                    time.Time
	job, compiler, broker time.Duration
	sent                  int64 // input records
}

func (r *run) sample() (s sample, err error) {
	if s.broker, err = measure.BrokerCPU(r.cluster.pids); err != nil {
		return s, err
	}
	s.job, s.compiler, err = proc.SplitCPU(r.child.Pid())
	s.at, s.sent = time.Now(), r.sender.sent.Load()
	return s, err
}

// storedBytes returns the size of the application's internal topics and of its output.
func (r *run) storedBytes(ctx context.Context) (internal, output int64, err error) {
	return measure.StoredBytes(ctx, r.admin, r.id, r.id+"."+outputTopic, r.sender.topicNames())
}

// metered returns the cost of the time that do takes.
func (r *run) metered(ctx context.Context, p *phase, do func() error) (result, error) {
	if err := r.profile(p.load); err != nil {
		return result{}, err
	}
	internalBefore, outputBefore, err := r.storedBytes(ctx)
	if err != nil {
		return result{}, err
	}
	requestsBefore, err := r.cluster.requests()
	if err != nil {
		return result{}, err
	}
	peak := measure.WatchMemory(r.child.Pid())
	before, beforeErr := r.sample()
	err = do()
	after, afterErr := r.sample()
	res := result{System: r.system, Workload: r.workload.name, Load: p.load, Records: int(p.end - p.first), PeakMiB: float64(peak()), OK: true}
	if err != nil {
		return res, err
	}
	requestsAfter, err := r.cluster.requests()
	internal, output, sizeErr := r.storedBytes(ctx)
	res.InternalBytes, res.OutputBytes = internal-internalBefore, output-outputBefore
	res.Seconds = after.at.Sub(before.at).Seconds()
	res.CPUSeconds, res.CompilerSeconds = (after.job - before.job).Seconds(), (after.compiler - before.compiler).Seconds()
	res.BrokerSeconds = (after.broker - before.broker).Seconds()
	if p.rate > 0 {
		res.Records = int(after.sent - before.sent)
	}
	if res.Records > 0 {
		res.MicrosPerRecord = res.CPUSeconds * 1e6 / float64(res.Records)
	}
	res.Requests, res.BrokerRequests = map[string]int64{}, map[string]int64{}
	for name, count := range requestsAfter {
		if count -= requestsBefore[name]; count > 0 && slices.Contains(betweenBrokers, name) {
			res.BrokerRequests[name] = count
		} else if count > 0 {
			res.Requests[name] = count
		}
	}
	res.Commits, res.Nodes = res.Requests["EndTxn"], r.nodes
	return res, errors.Join(beforeErr, afterErr, err, sizeErr, r.profile(""))
}
