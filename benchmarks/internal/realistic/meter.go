package realistic

import (
	"context"
	"errors"
	"slices"

	"github.com/weirstream/weir/internal/test/kit/measure"
)

// brokerCounts holds what the brokers have stored and handled so far.
type brokerCounts struct {
	internalBytes, outputBytes int64
	requests                   map[string]int64
}

func (r *run) brokerCounts(ctx context.Context) (c brokerCounts, err error) {
	if !r.cluster.isMeasured() {
		return c, nil
	}
	if c.requests, err = r.cluster.requests(); err != nil {
		return c, err
	}
	c.internalBytes, c.outputBytes, err = measure.StoredBytes(ctx, r.admin, r.id, r.id+"."+outputTopic, r.sender.topicNames())
	return c, err
}

// metered returns the cost of the time that do takes.
func (r *run) metered(ctx context.Context, p *phase, do func() error) (result, error) {
	if err := r.profile(p.load); err != nil {
		return result{}, err
	}
	before, err := r.brokerCounts(ctx)
	if err != nil {
		return result{}, err
	}
	res := result{System: r.system, Workload: r.workload.name, Load: p.load, Nodes: r.nodes, Records: int(p.end - p.first), OK: true}
	used, err := measure.Meter{Job: r.child.Pid(), Brokers: r.cluster.pids}.Measure(func() error {
		sent := r.sender.sent.Load()
		err := do()
		if p.rate > 0 {
			res.Records = int(r.sender.sent.Load() - sent)
		}
		return err
	})
	if err != nil {
		return res, err
	}
	after, err := r.brokerCounts(ctx)
	res.setUsage(used)
	res.setCounts(before, after)
	return res, errors.Join(err, r.profile(""))
}

func (r *result) setUsage(u measure.Usage) {
	r.Seconds, r.PeakMiB = u.Elapsed.Seconds(), float64(u.PeakMiB)
	r.CPUSeconds, r.CompilerSeconds, r.BrokerSeconds = u.Job.Seconds(), u.Compiler.Seconds(), u.Brokers.Seconds()
	if r.Records > 0 {
		r.MicrosPerRecord = r.CPUSeconds * 1e6 / float64(r.Records)
	}
}

func (r *result) setCounts(before, after brokerCounts) {
	r.InternalBytes, r.OutputBytes = after.internalBytes-before.internalBytes, after.outputBytes-before.outputBytes
	r.Requests, r.BrokerRequests = map[string]int64{}, map[string]int64{}
	for name, count := range after.requests {
		if count -= before.requests[name]; count > 0 && slices.Contains(betweenBrokers, name) {
			r.BrokerRequests[name] = count
		} else if count > 0 {
			r.Requests[name] = count
		}
	}
	r.Commits = r.Requests["EndTxn"]
}
