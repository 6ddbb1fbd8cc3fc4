package queryservice

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"github.com/weirstream/weir/internal/dataflow/flow"
	"github.com/weirstream/weir/internal/dataflow/graph"
	"github.com/weirstream/weir/internal/job/describe"
	"github.com/weirstream/weir/internal/metrics"
	"github.com/weirstream/weir/internal/query/activity"
	"github.com/weirstream/weir/internal/runtime/worker"
	"github.com/weirstream/weir/internal/store"
)

// status reads the counters behind the instance's metrics. It does not involve the workers, which may be blocked.
func (s *Service) status(view activityView) *activity.Status {
	m := s.res.Metrics
	dropped := metrics.Read(m.Dropped)
	status := &activity.Status{
		StartedAt: activity.Time(s.started.UnixMilli()), Uptime: time.Since(s.started).Seconds(), Restarts: s.res.Restarts,
		Output: view.output(metrics.Read(m.Out)), Aborts: metrics.Count(m.Aborts), WorkerRestarts: metrics.Count(m.Rebuilds),
		Failed: view.failedRecords(dropped), Late: view.lateRecords(dropped), Errors: s.cfg.Errors.Recent(),
	}
	if view.exposed != nil { // an error may quote a record
		for i := range status.Errors {
			status.Errors[i].Error = ""
		}
		if status.Restarts != nil {
			status.Restarts = new(*status.Restarts)
			status.Restarts.LastError = ""
		}
	}
	return status
}

// output selects the results among the written records. It goes by exclusion, because a routing sink can write to any topic.
func (v activityView) output(written []metrics.Series) map[string]int64 {
	topology, counts := describe.Of(v.plan, ""), map[string]int64{}
	for _, s := range written {
		name := s.Labels["topic"]
		if name == topology.LateTopic {
			continue
		}
		topic, _ := topology.Topic(name)
		if topic.Is(describe.Sink) || !slices.ContainsFunc([]string{describe.Changelog, describe.Repartition, describe.DeadLetter}, topic.Is) {
			counts[name] = s.Count
		}
	}
	return counts
}

// failureReasons are the reasons that reach an error policy. The others, such as late or duplicate, are part of normal operation.
var failureReasons = []flow.Reason{flow.Undecodable, flow.Failed, flow.TooLarge, flow.Future, flow.NoTime, flow.Past}

// failedRecords selects the failures among the dropped records.
func (v activityView) failedRecords(dropped []metrics.Series) (list []activity.FailedRecords) {
	for _, s := range dropped {
		f := activity.FailedRecords{Operator: s.Labels["operator"], Reason: s.Labels["reason"], Count: s.Count}
		if !slices.ContainsFunc(failureReasons, func(r flow.Reason) bool { return r.String() == f.Reason }) {
			continue
		}
		if v.hidesName(f.Operator) {
			f.Operator = ""
		}
		list = append(list, f)
	}
	slices.SortFunc(list, func(a, b activity.FailedRecords) int {
		return cmp.Or(strings.Compare(a.Operator, b.Operator), strings.Compare(a.Reason, b.Reason))
	})
	return list
}

// lateRecords selects the late records among the dropped ones.
func (v activityView) lateRecords(dropped []metrics.Series) map[string]int64 {
	counts := map[string]int64{}
	for _, s := range dropped {
		if s.Labels["reason"] != flow.Late.String() {
			continue
		}
		operator := s.Labels["operator"]
		if v.hidesName(operator) {
			operator = ""
		}
		counts[operator] += s.Count
	}
	return counts
}

// hidesName reports whether queries-stores hides the store or global table of that name.
func (v activityView) hidesName(name string) bool {
	return v.exposed != nil && slices.ContainsFunc(v.plan.Nodes, func(n *graph.Node) bool {
		return n.HasName(name) && (n.Store != nil || n.Kind == graph.Global) && !slices.ContainsFunc(v.exposed, n.HasName)
	})
}

// stores returns the sizes of a task's exposed stores, or nothing if the task is not open.
func (v activityView) stores(db *store.DB, r worker.TaskReport) (list []activity.Store) {
	for _, n := range v.plan.Nodes {
		cached, isOpen := r.CacheBytes[n.Declared()]
		if n.Kind != graph.Stateful || !isOpen || v.hides(n) {
			continue
		}
		if disk, ok := db.PartitionDiskBytes(n.Store.Name, r.ID.Partition); ok {
			list = append(list, activity.Store{Name: n.Declared(), Size: activity.Size{Disk: disk, Cache: cached}})
		}
	}
	return list
}
