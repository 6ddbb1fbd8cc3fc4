package workqueue

import (
	"context"
	"errors"
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/streamtest"
)

var now = time.Date(2026, 3, 1, 12, 0, 0, 0, time.UTC)

func succeed(_ context.Context, job Job) (string, error) { return job.ID, nil }

func TestJobsOfAnAccountFinishOnceAndInOrder(t *testing.T) {
	streamtest.Variants(t, func(t *testing.T, vary streamtest.Option) {
		d := streamtest.New(t, Topology(succeed, 6), vary)
		want, got := map[string][]string{}, map[string][]string{}
		d.Backlog(func() {
			for i := range 60 {
				job := Job{ID: fmt.Sprint(i), Account: fmt.Sprint("account", i%7)}
				want[job.Account] = append(want[job.Account], job.ID)
				d.Send(Jobs, job.Account, job, now)
			}
		})
		d.Finish()
		for _, r := range d.Received(Results) {
			got[r.Key] = append(got[r.Key], r.Value)
		}
		require.Equal(t, want, got)
	})
}

func TestRetryDelaysOnlyItsAccountAndPriority(t *testing.T) {
	isDown := true
	d := streamtest.New(t, Topology(func(_ context.Context, job Job) (string, error) {
		switch {
		case job.ID == "first" && isDown:
			return "", errors.New("try later")
		case job.ID == "invalid":
			return "", stream.Permanent(errors.New("no such account"))
		}
		return job.ID, nil
	}, 1), streamtest.Clock(now))
	for _, job := range []Job{{ID: "first", Account: "a"}, {ID: "second", Account: "a"}, {ID: "invalid"}, {ID: "other", Account: "b"}} {
		d.Send(Jobs, "", job, now)
	}
	d.Send(Urgent, "", Job{ID: "urgent", Account: "a"}, now)
	require.Equal(t, []string{"other", "urgent"}, d.Values(Results))
	require.Len(t, d.ReceivedBytes("failed-jobs"), 1)

	isDown = false
	d.CrashAndWipe()
	d.Sleep(10 * time.Second)
	require.Empty(t, d.Values(Results), "the backoff survives the crash")
	d.Sleep(2 * time.Minute)
	require.Equal(t, []string{"first", "second"}, d.Values(Results))
}

func TestScheduledJobStartsAtItsLatestTime(t *testing.T) {
	d := streamtest.New(t, Topology(succeed, 2), streamtest.Clock(now))
	for _, id := range []string{"kept", "moved", "canceled"} {
		d.Send(Scheduled, id, Job{ID: id, StartAt: now.Add(time.Hour)}, now)
	}
	d.Send(Scheduled, "moved", Job{ID: "moved", StartAt: now.Add(2 * time.Hour)}, now)
	d.SendRecord(Scheduled, stream.Record[string, Job]{Key: "canceled", Deleted: true, Time: now})
	d.Send(Scheduled, "at once", Job{ID: "at once"}, now)
	d.CrashAndWipe()
	for _, id := range []string{"at once", "kept", "moved"} {
		d.Sleep(59 * time.Minute)
		require.Equal(t, []string{id}, d.Values(Results))
	}
}
