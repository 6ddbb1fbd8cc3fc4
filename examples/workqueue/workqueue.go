// Package workqueue runs slow jobs with more concurrency than their topics have partitions, in order per account, with delayed retries,
// two priorities and start times. docs/guides/work-queues.md explains it.
package workqueue

import (
	"cmp"
	"context"
	"time"

	"github.com/weirstream/weir/serde"
	"github.com/weirstream/weir/state"
	"github.com/weirstream/weir/stream"
)

// A Job is one unit of work. The jobs of one account run one at a time.
type Job struct {
	ID      string
	Account string    // optional
	StartAt time.Time // only in the topic Scheduled
}

// The topics of the queue. Scheduled is keyed by job ID.
var (
	Jobs      = stream.NewTopic("jobs", serde.String, serde.JSON[Job]())
	Urgent    = stream.NewTopic("urgent-jobs", serde.String, serde.JSON[Job]())
	Scheduled = stream.NewTopic("scheduled-jobs", serde.String, serde.JSON[Job]())
	Results   = stream.NewTopic("job-results", serde.String, serde.String)
)

// A Worker does a job. It may be called again for the same job after a crash, with the same stream.IdempotencyKey.
type Worker func(ctx context.Context, job Job) (result string, err error)

// Topology returns the queue, with the given number of tasks for each priority.
func Topology(work Worker, tasks int) *stream.Topology {
	top := stream.New("work-queue")
	due := top.Stream(Scheduled).Process("schedule", newScheduler)
	run(top.Stream(Jobs).Merge(due), "normal", tasks, work).To(Results)
	run(top.Stream(Urgent), "urgent", tasks, work).To(Results)
	return top
}

func run(jobs stream.Stream[string, Job], name string, tasks int, work Worker) stream.Stream[string, string] {
	return jobs.SelectKey(func(job Job) string { return cmp.Or(job.Account, job.ID) }).
		Repartition(name+"-queue", stream.Partitions(tasks)).
		OnError(stream.DeadLetter("failed-jobs").Retry(5, time.Minute)).
		MapDurable(name, 64, func(ctx context.Context, r stream.Record[string, Job]) (string, error) {
			ctx, cancel := context.WithTimeout(ctx, 5*time.Minute)
			defer cancel()
			return work(ctx, r.Value)
		})
}

// scheduler holds each job until its start time. A later record with the job's key replaces it, and a tombstone cancels it.
type scheduler struct {
	job   *state.Value[Job]
	start *stream.Timer
}

func newScheduler(op *stream.Operator) *scheduler {
	s := &scheduler{job: op.Value[Job]("job")}
	s.start = op.WallTimer("start", s.onStart)
	return s
}

func (s *scheduler) Process(_ *stream.Context[Job], r stream.Record[string, Job]) error {
	if r.Deleted {
		s.job.Clear()
		s.start.Cancel()
		return nil
	}
	s.job.Set(r.Value)
	s.start.Set(cmp.Or(r.Value.StartAt, r.Time))
	return nil
}

func (s *scheduler) onStart(ctx *stream.Context[Job], _ string, _ time.Time) error {
	job, _ := s.job.Get()
	s.job.Clear()
	ctx.SetTime(ctx.Now())
	ctx.Emit(job)
	return nil
}
