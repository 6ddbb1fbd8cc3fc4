package main

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/weirstream/weir/internal/sys/sleep"
	"github.com/weirstream/weir/internal/test/kit/measure"
	"github.com/weirstream/weir/internal/test/kit/proc"
)

// loads warms up the job, and measures each of its rates.
func (r *run) loads(ctx context.Context) (results []result, err error) {
	if err := r.warmUpJob(ctx); err != nil {
		return nil, fmt.Errorf("warm-up: %w", err)
	}
	for _, rate := range r.rates {
		measure.FlushPageCache()
		// Weir saves up unused commits for 2 s. The pause gives every load the same start, whichever load preceded it.
		if err := sleep.For(ctx, r.quiet); err != nil {
			return nil, err
		}
		res, load := r.newResult(rate), r.steadyLoad
		if rate == backlog {
			load = r.backlogLoad
		}
		if err := load(ctx, &res); err != nil {
			return nil, fmt.Errorf("%s: %w", res.Case, err)
		}
		res.OK, res.OverLimit = true, (r.system == weir || r.system == weirBase) && res.PeakMiB > r.memoryMiB
		results = append(results, res)
	}
	return results, nil
}

func (r *run) warmUpJob(ctx context.Context) error {
	// The first results show that the job has started, which would otherwise take up a part of the warm-up.
	r.produce(ctx, r.producer, 8*partitions)
	if err := r.ledger.await(ctx, stallTimeout); err != nil {
		return err
	}
	length := r.warmUp
	if r.system != kstreams {
		length /= 10
	}
	if err := r.send(ctx, time.Now(), arrivals(r.job.warmUpRate, 0, length, r.rep)); err != nil {
		return err
	}
	if r.rates[0] == backlog {
		if err := r.sendBacklog(ctx, r.records/5); err != nil {
			return err
		}
	}
	return r.ledger.await(ctx, stallTimeout)
}

// steadyLoad measures the latency and the cost at a rate.
func (r *run) steadyLoad(ctx context.Context, res *result) error {
	var settle time.Duration
	if (benchCase{r.setup, res.Rate}).dense() {
		settle = r.settle // uses up the saved commits, which would lower the latency at first
	}
	length := max(r.steady, time.Duration(r.samples)*time.Second/time.Duration(res.Rate))
	measured := arrivals(res.Rate, settle, length, r.rep)
	due := append(arrivals(res.Rate, 0, settle, r.rep), measured...)
	start, sent := time.Now(), make(chan error, 1)
	go func() { sent <- r.send(ctx, start, due) }()
	err := sleep.For(ctx, settle)
	if err == nil {
		err = r.metered(ctx, res, func() error { return sleep.For(ctx, settle+length-time.Since(start)) })
	}
	if err := errors.Join(err, <-sent); err != nil {
		return err
	}
	if err := r.ledger.await(ctx, stallTimeout); err != nil {
		return err
	}
	latencies := r.ledger.latencies(len(measured))
	res.Records, res.P50Ms, res.P99Ms = len(measured), millis(measure.Quantile(latencies, 0.5)), millis(measure.Quantile(latencies, 0.99))
	return nil
}

// backlogLoad measures the rate between the job's first commit on a backlog and its last.
func (r *run) backlogLoad(ctx context.Context, res *result) error {
	// The output is read afterwards, so that the reader does not compete with the job for CPU time.
	r.reader.PauseFetchTopics(r.topic(outputTopic))
	before, err := r.awaitCommitted(ctx, 0)
	if err != nil {
		return err
	}
	if err := r.sendBacklog(ctx, r.records); err != nil {
		return err
	}
	// A job may or may not commit the offset of the marker that ends a backlog, so the sums are exact to one per partition.
	first, err := r.awaitCommitted(ctx, before+partitions+1)
	if err != nil {
		return err
	}
	end := before + int64(r.records)
	if first >= end {
		return errors.New("the job committed the whole backlog at once; raise -n")
	}
	err = r.metered(ctx, res, func() error {
		_, err := r.awaitCommitted(ctx, end)
		return err
	})
	if err != nil {
		return err
	}
	res.Records = int(end - first)
	res.RecordsPerSecond = float64(res.Records) / res.Seconds
	r.reader.ResumeFetchTopics(r.topic(outputTopic))
	if err := r.ledger.await(ctx, stallTimeout); err != nil {
		return err
	}
	// This is the only load of the process, so the kernel's peak applies. It includes the time before the first commit.
	res.PeakMiB, err = proc.PeakMiB(r.child.Pid())
	return err
}

// awaitCommitted waits until the sum of the job's committed input offsets is at least a value, and returns it.
func (r *run) awaitCommitted(ctx context.Context, least int64) (int64, error) {
	for progressAt, previous := time.Now(), int64(0); ; {
		offsets, err := r.admin.FetchOffsets(ctx, r.id)
		if err := errors.Join(err, offsets.Error()); err != nil {
			return 0, fmt.Errorf("cannot read the job's offsets: %w", err)
		}
		var sum int64
		offsets.Each(func(o kadm.OffsetResponse) { sum += max(o.At, 0) })
		switch {
		case sum >= least:
			return sum, nil
		case sum != previous:
			progressAt, previous = time.Now(), sum
		case time.Since(progressAt) > stallTimeout:
			return 0, fmt.Errorf("%w: the job has committed no offsets for %v", errMissing, stallTimeout)
		}
		if err := sleep.For(ctx, 20*time.Millisecond); err != nil {
			return 0, err
		}
	}
}
