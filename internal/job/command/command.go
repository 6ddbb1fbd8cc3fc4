// Package command defines how streamrun runs an operation, such as a restore, inside a job's binary. Only that binary has the job's
// serdes, partitioners and databases.
package command

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"log/slog"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/internal/dataflow/graph"
	"github.com/weirstream/weir/internal/dataflow/task"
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
	// PrepareCaptures checks the databases that a SQL job captures, and creates their topics. It is nil for other jobs.
	PrepareCaptures func(ctx context.Context, isRollback bool) error
	CapturedTopics  []string

	Plan                *graph.Plan
	Client              []kgo.Opt // brokers, TLS and SASL; empty if no brokers are configured
	ExactlyOnce         bool
	TransactionTimeout  time.Duration
	Replication         int16 // -1 for the default of client.CreateDurableTopic
	InternalTopicConfig map[string]string
	OrderWait           time.Duration
	MemoryLimit         int64 // 0 for the default

	FS vfs.FS // for scratch databases; nil selects the default

	Release string // see inventory.ReleaseOf
	// NewSideRun returns an instance with the job's settings that runs a slice of the topology, with its state in dir.
	NewSideRun func(slice *graph.Plan, files vfs.FS, dir string, pacer task.Pacer) SideRun

	Out      io.Writer // results
	Progress io.Writer // progress and warnings
	Log      *slog.Logger
}

// A SideRun is the only instance of the application that computes a backfill.
type SideRun interface {
	// Run processes records until ctx is done.
	Run(ctx context.Context) error
	// AwaitDatabases waits until the database sinks have written all committed records.
	AwaitDatabases(ctx context.Context) error
}

// Exit ends a command with a non-zero exit code. The command has already printed its reason.
type Exit int

func (e Exit) Error() string { return fmt.Sprintf("exit status %d", int(e)) }
