package main

import (
	"context"
	"errors"
	"fmt"
	"strconv"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/examples/workqueue"
	"github.com/weirstream/weir/internal/sys/sleep"
	"github.com/weirstream/weir/internal/test/kit/proc"
	"github.com/weirstream/weir/internal/test/kit/wait"
	"github.com/weirstream/weir/stream"
)

const (
	callTime    = 100 * time.Millisecond
	concurrency = 64 // per task, as in the example
	accounts    = 5000
)

// A callLog checks that the first calls of each account are in order, and notes when the last job ends.
type callLog struct {
	mu             sync.Mutex
	next           map[string]int // by account, the number of its jobs that have been called
	left, repeated int
	byInstance     []int
	began          time.Time
	beganCPU       time.Duration
	finished       chan error // receives one value
}

func (l *callLog) work(instance int) workqueue.Worker {
	return func(ctx context.Context, job workqueue.Job) (string, error) {
		l.mu.Lock()
		if l.began.IsZero() {
			l.began, l.beganCPU = time.Now(), proc.OwnCPU()
		}
		l.mu.Unlock()
		if err := sleep.For(ctx, callTime); err != nil {
			return "", err
		}
		n, err := strconv.Atoi(job.ID)
		l.mu.Lock()
		defer l.mu.Unlock()
		l.byInstance[instance]++
		switch turn := n / accounts; {
		case l.left == 0:
		case turn < l.next[job.Account]:
			l.repeated++
		case turn > l.next[job.Account]:
			l.left = 0
			l.finished <- fmt.Errorf("job %d ran before an earlier one of its account", n)
		default:
			l.next[job.Account]++
			if l.left--; l.left == 0 {
				l.finished <- nil
			}
		}
		return job.ID, err
	}
}

func (b *bench) measureWorkQueue(ctx context.Context) error {
	err := b.createTopics(ctx, 1, workqueue.Jobs.Name, workqueue.Urgent.Name, workqueue.Scheduled.Name, workqueue.Results.Name, "failed-jobs")
	if err != nil {
		return err
	}
	fmt.Println("| Tasks | Calls by instance | Jobs per second | Share of the ideal | CPU µs per job | Repeated calls |")
	fmt.Println("|--:|---|--:|--:|--:|--:|")
	for _, size := range []struct{ tasks, instances int }{{1, 1}, {6, 3}} {
		if err := b.runQueue(ctx, size.tasks, size.instances); err != nil {
			return fmt.Errorf("work queue with %d tasks: %w", size.tasks, err)
		}
	}
	return nil
}

// runQueue publishes the jobs when all instances are ready, and measures from the first call to the end of the last.
func (b *bench) runQueue(ctx context.Context, tasks, instances int) (err error) {
	jobs := b.jobs * tasks
	calls := &callLog{next: map[string]int{}, left: jobs, byInstance: make([]int, instances), finished: make(chan error, 1)}
	if err := b.emptyJobs(ctx); err != nil {
		return err
	}
	ctx, stop := context.WithCancelCause(ctx)
	var running sync.WaitGroup
	defer running.Wait()
	defer stop(nil)
	var apps []*stream.App
	for i := range instances {
		app, err := b.build(workqueue.Topology(calls.work(i), tasks), fmt.Sprint("queue", tasks), 1)
		if err != nil {
			return err
		}
		apps = append(apps, app)
		running.Go(func() { stop(app.Run(ctx)) })
	}
	if err := awaitReady(ctx, apps); err != nil {
		return err
	}
	records := make([]*kgo.Record, jobs)
	for i := range records {
		records[i] = &kgo.Record{Topic: workqueue.Jobs.Name, Value: fmt.Appendf(nil, `{"ID":"%d","Account":"%d"}`, i, i%accounts)}
	}
	if err := b.client.ProduceSync(ctx, records...).FirstErr(); err != nil {
		return err
	}
	select {
	case err = <-calls.finished:
	case <-ctx.Done():
		return context.Cause(ctx)
	}
	calls.mu.Lock()
	defer calls.mu.Unlock()
	rate, ideal := float64(jobs)/time.Since(calls.began).Seconds(), float64(tasks*concurrency)/callTime.Seconds()
	fmt.Printf("| %d | %v | %.0f | %.0f%% | %d | %d |\n", tasks, calls.byInstance, rate, 100*rate/ideal,
		(proc.OwnCPU()-calls.beganCPU).Microseconds()/int64(jobs), calls.repeated)
	return err
}

// emptyJobs deletes the jobs of an earlier run.
func (b *bench) emptyJobs(ctx context.Context) error {
	admin := kadm.NewClient(b.client)
	ends, err := admin.ListEndOffsets(ctx, workqueue.Jobs.Name)
	if err != nil {
		return err
	}
	deleted, err := admin.DeleteRecords(ctx, ends.Offsets())
	return errors.Join(err, deleted.Error())
}

// awaitReady waits until all instances have been ready for settleTime, which lets the group finish moving tasks.
func awaitReady(ctx context.Context, apps []*stream.App) error {
	const settleTime = 10 * time.Second
	since := time.Now()
	return wait.For(ctx, 5*time.Minute, func() error {
		for _, app := range apps {
			if err := app.Ready(); err != nil {
				since = time.Now()
				return err
			}
		}
		if time.Since(since) < settleTime {
			return errors.New("the group has not settled")
		}
		return nil
	})
}
