// Package command defines how streamrun runs an operation, such as a restore, inside a job's binary. Only that binary has the job's
// serdes, partitioners and databases.
package command

import (
	"encoding/json"
	"fmt"
	"io"
	"log/slog"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/internal/dataflow/graph"
)

// Variable is the environment variable that holds a Request as JSON. It makes a job binary run that command instead of the job.
const Variable = "WEIR_COMMAND"

// Request names a command and holds its arguments.
type Request struct {
	Name string          `json:"name"`
	Args json.RawMessage `json:"args,omitempty"`
}

// Job is the environment of a command: the job's topology and settings, and the standard streams of streamrun.
type Job struct {
	Plan                *graph.Plan
	Client              []kgo.Opt // brokers, TLS and SASL; empty if no brokers are configured
	ExactlyOnce         bool
	TransactionTimeout  time.Duration
	Replication         int16 // -1 selects the brokers' default
	InternalTopicConfig map[string]string

	Out      io.Writer // results
	Progress io.Writer // progress and warnings
	Log      *slog.Logger
}

// Exit ends a command with a non-zero exit code. The command has already printed its reason.
type Exit int

func (e Exit) Error() string { return fmt.Sprintf("exit status %d", int(e)) }
