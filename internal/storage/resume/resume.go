// Package resume decides whether a task can resume an input without losing or repeating records. The worker asks when it opens the task,
// and the plan and the doctor ask beforehand, so that all three agree.
package resume

import (
	"context"
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/weirstream/weir/checkpoint"
	"github.com/weirstream/weir/internal/data/remedy"
	"github.com/weirstream/weir/internal/dataflow/graph"
	"github.com/weirstream/weir/internal/kafka/client"
)

// An Input is one partition that a task reads.
type Input struct {
	client.TopicPartition
	Sub        *graph.Sub
	IsInternal bool
	TopicID    kadm.TopicID
	Committed  checkpoint.Offset // after a log truncation, the divergence offset
	Start, End int64             // the log start offset, and a lower bound of the high watermark
}

// IsRecreated reports whether the offset was committed for an earlier topic of the same name.
func (in Input) IsRecreated() bool {
	at := in.Committed
	return at.Offset >= 0 && at.Meta.Partitions > 0 && client.Recreated(at.Meta.Topic, in.TopicID)
}

// Logs supplies the facts that few inputs need, so that a worker can request them only then.
type Logs interface {
	// HighWatermarks returns one offset for each partition, in the same order.
	HighWatermarks(ctx context.Context, partitions ...client.TopicPartition) ([]int64, error)
	// HasRecords reports whether any partition of a repartition topic has been written to.
	HasRecords(ctx context.Context, topic string) (bool, error)
	// Committed returns the committed offsets of a topic. They must be no older than what the other methods have returned.
	Committed(ctx context.Context, topic string) (map[int32]checkpoint.Offset, error)
}

// A Fault is a reason why an input cannot be resumed.
type Fault int

// The faults.
const (
	Recreated     Fault = iota // the topic is not the one that was read
	BeyondEnd                  // the log has lost records that were processed
	BelowStart                 // the log has lost records that were not
	LostOffset                 // the input was processed, but has no offset
	LostWatermark              // the task has state, but no input with an offset
)

// An Error reports a Fault with its remedies.
type Error struct {
	remedy.Problem
	Fault Fault
}

func refuse(f Fault, remedies []string, format string, args ...any) error {
	return &Error{remedy.NewProblem(fmt.Sprintf(format, args...), remedies...), f}
}

// A Checker checks the inputs of one topology.
type Checker struct {
	Plan       *graph.Plan
	Partitions func(topic string) int32
	Added      map[string]bool // the input topics that the deployed release does not read
	Returning  map[string]bool // those of Added that an earlier release has read
	Started    []string        // the input topics for which all tasks have committed offsets at some time
	Logs       Logs
}

// Check returns an *Error if the input cannot be resumed, or the error of a request.
func (c Checker) Check(ctx context.Context, in Input) error {
	at := in.Committed.Offset
	where := fmt.Sprintf("consumer group %s: topic %s, partition %d", c.Plan.App, in.Topic, in.Partition)
	switch {
	case in.IsRecreated() && c.isPatternSource(in.Topic): // it is read from its start, like any new match
	case in.IsRecreated():
		return refuse(Recreated, c.restoreOrReset(in, "--sources start"), "%s: the topic was deleted and recreated after offset %d was "+
			"committed, so offsets and state refer to records that no longer exist", where, at)
	case at < 0:
		return c.checkFirstStart(ctx, in)
	case at > in.End && c.isBeyondEnd(ctx, in):
		return refuse(BeyondEnd, c.restoreOrReset(in, "--accept-gap"),
			"%s: committed offset %d is beyond the end of the log: the topic was recreated or lost records", where, at)
	case at < in.Start:
		return refuse(BelowStart, c.restoreOrReset(in, "--accept-gap"),
			"%s: committed offset %d is below the log start offset %d: records were deleted before they were processed", where, at, in.Start)
	}
	return nil
}

// isBeyondEnd reports false if its request fails: a fetch would then report the offset as out of range.
func (c Checker) isBeyondEnd(ctx context.Context, in Input) bool {
	ends, err := c.Logs.HighWatermarks(ctx, in.TopicPartition)
	return err == nil && in.Committed.Offset > ends[0]
}

// restoreOrReset returns the remedies for an offset that no longer fits its topic. flag is what the restore needs for a source.
func (c Checker) restoreOrReset(in Input, flag string) []string {
	if c.Plan.Slice != nil {
		return []string{remedy.RestartBackfill.In(c.Plan.Language())}
	}
	keep := `run "streamrun savepoint take", then "streamrun restore ` + flag + `"`
	if in.IsInternal {
		keep = `run "streamrun restore" with an earlier savepoint`
	}
	return []string{"to keep the state, " + keep, "to discard it, reset the application"}
}

// isPatternSource reports whether a topic is subscribed through a pattern.
func (c Checker) isPatternSource(topic string) bool {
	return slices.ContainsFunc(c.Plan.Nodes, func(n *graph.Node) bool { return n.Matched && n.Topic == topic })
}
