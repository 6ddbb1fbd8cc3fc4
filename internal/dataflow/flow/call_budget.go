package flow

// A CallBudget is the memory for the records and results that the MapAsync and MapDurable operators of a worker hold. It belongs to the
// worker goroutine.
type CallBudget struct {
	Limit, Used int64

	// The worker resets these after each commit.
	Peak int64 // of Used
	// NeedsCommit is set when a MapAsync has waited for memory. Other tasks may hold that memory until a commit empties their queues.
	NeedsCommit bool
}
