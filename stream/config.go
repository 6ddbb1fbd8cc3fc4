package stream

import (
	"log/slog"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/twmb/franz-go/pkg/kgo"
	"go.opentelemetry.io/otel/trace"

	"github.com/weirstream/weir/internal/runtime/hooks"
)

// A Config says where and how a topology runs. Fields may be added.
type Config struct {
	Brokers        []string              // host:port
	Client         []kgo.Opt             // TLS, SASL, ...; Build refuses those Weir sets itself
	ID             string                // instead of the topology's name, where two run on one cluster
	Instance       string                // stable and unique, as a pod's name; made up and kept in StateDir unless set
	StateDir       string                // this instance's state, locked while it runs; needed if there is any
	Guarantee      Guarantee             // ExactlyOnce unless set
	CommitInterval time.Duration         // 100 ms unless set
	Workers        int                   // GOMAXPROCS unless set
	MemoryLimit    int64                 // bytes, over caches, stores and fetch buffers; 512 MiB unless set, less in a small container
	Replication    int                   // of internal topics; the brokers' default unless set
	OnError        ErrorPolicy           // Fail unless set
	Logger         *slog.Logger          // slog.Default unless set
	Metrics        prometheus.Registerer // none unless set; several apps may share one
	Tracer         trace.TracerProvider  // of spans, for records that carry a W3C trace context; none unless set

	SessionTimeout     time.Duration // of the consumer group; 10 s unless set
	TransactionTimeout time.Duration // 30 s unless set
	CheckpointAge      time.Duration // how old a committed change may be that a crash makes replay; 10 s unless set
	FetchMaxBytes      int32         // of one fetch and partition, bytes; 1 MiB unless set
	StateRetention     time.Duration // how long the state of a task that moved away is kept; 1 h unless set

	// Standbys is how many other instances keep a copy of each task's state, so that the task goes on at once where its own is gone.
	// Without any, a task that moves to an instance which is there still waits for its state to be copied, and works meanwhile.
	Standbys    int
	Zone        string // where the instance is, as an availability zone; copies are kept in other zones where there are some
	StandbyRate int64  // most bytes per second that copies are read with; no limit unless set

	// Queries is the host:port where the instance answers questions about its state: those of programs in any language, as JSON, and
	// those of other instances. Without a host, as in ":8090", it is reached from this machine only. Nothing is answered unless it is
	// set. Whoever reaches it can read all state: see docs/queries.md.
	Queries string
	// QueriesAddress is the host, or host:port, at which other instances reach Queries, as a pod's IP; the same unless set.
	QueriesAddress string

	replaced hooks.Replacements // by tests
}

// A Guarantee is what happens to a record's effects when something fails.
type Guarantee int

// The guarantees.
const (
	// ExactlyOnce commits outputs, state and offsets in one transaction.
	ExactlyOnce Guarantee = iota
	// AtLeastOnce may process records again, and apply them again, after a
	// failure. A process that was paused for long may overwrite newer changes of
	// the task's next owner.
	AtLeastOnce
)

// String is the guarantee as configurations spell it.
func (g Guarantee) String() string {
	if g == AtLeastOnce {
		return "at_least_once"
	}
	return "exactly_once"
}
