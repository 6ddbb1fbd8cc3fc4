// Package locate finds the task that holds a key. It runs inside the job's binary, which has the serdes and partitioners.
package locate

import (
	"fmt"
	"slices"

	"github.com/weirstream/weir/internal/dataflow/flow"
	"github.com/weirstream/weir/internal/dataflow/graph"
	"github.com/weirstream/weir/internal/query/jsonview"
)

// Command is the name of the job command. It reads a Request and prints a Result as JSON.
const Command = "locate"

// Path is the route of the query port that takes the parameters store and key, and responds with a Result.
const Path = "/locate"

// Request names a key of a store.
type Request struct {
	Store  string   `json:"store"`
	Key    string   `json:"key"` // as for an interactive query
	Tasks  int32    `json:"tasks"`
	Topics []string `json:"topics"` // the candidates for source patterns
}

// Result is the place of a key.
type Result struct {
	Partition int32 `json:"partition"`
	// Assumed is set if external producers choose the partitions. They may not use the declared partitioner.
	Assumed bool `json:"assumed"`
	// Error says why the key cannot be placed. It is part of the result, so that the caller can present it.
	Error string `json:"error,omitempty"`
}

// Key returns the partition of a key.
func Key(plan *graph.Plan, r Request) (result Result) {
	defer func() {
		if p := recover(); p != nil { // the methods of a key type may be careless with bad input
			result = Result{Error: fmt.Sprintf("invalid key %q: %v", r.Key, flow.Recovered(p))}
		}
	}()
	if patterns := plan.Patterns(); len(patterns) > 0 {
		matched := map[int][]string{}
		for _, n := range patterns {
			matched[n.ID] = slices.DeleteFunc(slices.Clone(r.Topics), func(topic string) bool { return !n.Pattern.Matches(topic) })
		}
		plan = plan.Expand(matched)
	}
	for _, s := range plan.Stores(func(*graph.Sub) int32 { return max(r.Tasks, 1) }) {
		if s.Name != r.Store && s.Declared != r.Store {
			continue
		}
		key, isEncoded := jsonview.Unescape(r.Key)
		var err error
		switch {
		case isEncoded:
		case s.Codec != nil:
			key, err = s.Codec.ParseKey(r.Key)
		case storeHasStringKeys(plan, s.Name):
			key = []byte(r.Key)
		default:
			return Result{Error: fmt.Sprintf("the keys of store %s cannot be parsed, because it is internal to its operator: omit KEY", r.Store)}
		}
		if err == nil {
			result.Partition, err = s.PartitionOf(key)
		}
		if err != nil {
			return Result{Error: fmt.Sprintf("invalid key %q for store %s: %v", r.Key, r.Store, err)}
		}
		result.Assumed = s.PartitionIsHint && s.Partitions > 1
		return result
	}
	return Result{Error: fmt.Sprintf("the job has no state store %q", r.Store)}
}

func storeHasStringKeys(plan *graph.Plan, store string) bool {
	return slices.ContainsFunc(plan.Nodes, func(n *graph.Node) bool { return n.Store != nil && n.Name == store && n.Store.Key == "string" })
}
