package activity

import (
	"fmt"
	"strings"
)

// Status describes one run of an instance. Its counters begin at zero in each run, and stay with the instance when a task moves.
type Status struct {
	StartedAt string    `json:"started_at"`         // identifies the run
	Uptime    float64   `json:"uptime_seconds"`     // when the counters were read, by the monotonic clock
	Restarts  *Restarts `json:"restarts,omitempty"` // nil without a state directory

	Output         map[string]int64 `json:"output_records,omitempty"` // committed, by output topic or log of a database sink
	Aborts         int64            `json:"aborts"`                   // commit intervals that were aborted
	WorkerRestarts int64            `json:"worker_restarts"`          // with a new Kafka client
	Failed         []FailedRecords  `json:"failed_records,omitempty"`
	Errors         []LoggedError    `json:"errors,omitempty"` // newest first

	// Late counts the committed late records by operator, with "" for the stores that queries-stores hides. It is nil for an instance of
	// an earlier version.
	Late map[string]int64 `json:"late_records"`
}

// Restarts is the history of the runs in a state directory, which stores it in this form.
type Restarts struct {
	Count     int64  `json:"count"`
	Since     string `json:"since"`                // the start of the first recorded run
	LastExit  string `json:"last_exit,omitempty"`  // empty during that run
	LastError string `json:"last_error,omitempty"` // with ExitFailed
}

// Values of Restarts.LastExit.
const (
	ExitStopped = "stopped" // on request, or at the end of a bounded run
	ExitFailed  = "failed"  // with an error
	ExitCrashed = "crashed" // it recorded no exit: the process was killed or panicked, or its disk failed
)

// FailedRecords counts the records that an error policy skipped or sent to a dead-letter topic.
type FailedRecords struct {
	Operator string `json:"operator"` // empty for a store that queries-stores hides
	Reason   string `json:"reason"`
	Count    int64  `json:"count"`
}

// LoggedError is the last occurrence of a log message.
type LoggedError struct {
	At      string `json:"at"`
	Message string `json:"message"`
	Error   string `json:"error,omitempty"`
	Count   int64  `json:"count"` // of all occurrences
}

const maxErrorBytes = 1000

// ErrorText returns the text of err, truncated for a Status.
func ErrorText(err error) string {
	text := fmt.Sprint(err) // like slog, it survives an Error method that panics
	if len(text) > maxErrorBytes {
		return strings.ToValidUTF8(text[:maxErrorBytes], "") + "..."
	}
	return text
}
