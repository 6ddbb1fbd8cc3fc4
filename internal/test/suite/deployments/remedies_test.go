package deployments

import (
	"context"
	"regexp"
	"strconv"
	"strings"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/weirstream/weir/internal/job/changeplan"
	"github.com/weirstream/weir/internal/job/deploy"
	"github.com/weirstream/weir/internal/job/savepoint/restore"
	"github.com/weirstream/weir/internal/job/savepoint/take"
	"github.com/weirstream/weir/internal/storage/inventory"
	"github.com/weirstream/weir/stream"
)

var (
	printedCall  = regexp.MustCompile(`top\.(\w+)\("(.*?)"(?:, (?:"(.*?)"|(?:time\.UnixMilli\()?(\d+)))?`)
	printedDrop  = regexp.MustCompile(`--drop ([\w-]+)`)
	printedSince = regexp.MustCompile(`stream\.Since(?: to Backfill, with |\()time\.UnixMilli\((\d+)\)`)
)

func number(digits string) int64 {
	n, _ := strconv.ParseInt(digits, 10, 64)
	return n
}

// sinceIn returns the last time that a remedy gives for Since, or zero.
func sinceIn(remedy string) time.Time {
	if m := printedSince.FindAllStringSubmatch(remedy, -1); m != nil {
		return time.UnixMilli(number(m[len(m)-1][1]))
	}
	return time.Time{}
}

// following adds the declarations that a remedy prints.
func (r release) following(remedy string) release {
	return r.and(func(top *stream.Topology) {
		for _, call := range printedCall.FindAllStringSubmatch(remedy, -1) {
			switch name, field, n := call[2], call[3], number(call[4]); call[1] {
			case "Backfill":
				top.Backfill(name, int(n), stream.Since(sinceIn(remedy)))
			case "Dropped":
				top.Dropped(name, strings.Fields(field)...)
			case "DroppedBefore":
				top.DroppedBefore(name, time.UnixMilli(n))
			case "FromNow":
				top.FromNow(name, field)
			}
		}
	})
}

// plan returns what "streamrun plan" prints.
func (w *world) plan(r release) string {
	job, text := w.job(r), &strings.Builder{}
	job.Out = text
	_ = changeplan.Run(w.t.Context(), job, changeplan.Options{}) // the text has the verdict
	return text.String()
}

// remedy checks that a release is refused for a cause, and returns the line of the plan that offers a choice.
func (w *world) remedy(r release, cause, choice string) string {
	w.t.Helper()
	w.refused(r, deploy.Options{}, cause)
	plan := w.plan(r)
	require.Contains(w.t, plan, choice)
	return regexp.MustCompile(".*" + regexp.QuoteMeta(choice) + ".*").FindString(plan)
}

// rebuilt returns the same release under another identity, which a rollback has not replaced.
func (r release) rebuilt() release {
	return r.and(func(top *stream.Topology) { top.Stream(topic("in")).To(topic("failed")) })
}

// restoreAndStart stops the job, restores a savepoint of its state, and starts it again.
func (w *world) restoreAndStart(r release, o restore.Options, beforeRestore ...func()) {
	w.t.Helper()
	saved := w.save(r)
	for _, step := range beforeRestore {
		step()
	}
	w.restore(r, saved, o)
	w.start(r)
}

// save stops the job, and returns the location of its savepoint.
func (w *world) save(r release) string {
	w.t.Helper()
	w.stopAndLeave()
	saved, err := take.Take(w.t.Context(), w.job(r), take.Options{Dest: w.dest, Dir: w.t.TempDir()})
	require.NoError(w.t, err)
	return saved.Location
}

func (w *world) restore(r release, location string, o restore.Options) {
	w.t.Helper()
	w.stopAndLeave()
	o.Savepoint, o.Execute, o.Backup = location, true, w.dest
	require.NoError(w.t, restore.Run(w.t.Context(), w.job(r), o))
}

// correctStaleSinks deploys a restored release if the restore has asked for that.
func (w *world) correctStaleSinks(r release) {
	if len(w.inventory().StaleSinks) > 0 {
		w.deploy(r)
	}
}

// stopAndLeave stops the job, and lets its session time out.
func (w *world) stopAndLeave() {
	w.stop()
	<-time.After(20 * time.Second)
}

// startFails checks that a release does not run without a deployment.
func (w *world) startFails(r release, text string) {
	w.t.Helper()
	w.stop()
	ctx, cancel := context.WithTimeout(w.t.Context(), timeout)
	defer cancel()
	err := w.build(r).Run(ctx)
	require.ErrorAs(w.t, err, new(*inventory.RefusedError))
	require.ErrorContains(w.t, err, text)
}
