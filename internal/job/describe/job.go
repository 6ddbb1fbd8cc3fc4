package describe

import (
	"github.com/weirstream/weir/internal/job/settings"
)

// Request is the environment variable that makes a job's program print its
// description, a Job as JSON, and end, instead of running. Its value is the
// newest format that the asker understands.
const Request = "WEIR_DESCRIBE"

// CheckSchemas is the environment variable that makes a program which describes itself
// find out too whether it could start with the schemas of its topics: Job.Schemas.
// Nothing is registered.
const CheckSchemas = "WEIR_CHECK_SCHEMAS"

// LastMetrics is the environment variable that makes a job's program write its
// metrics, as they are when it has ended, to a file: nobody can ask for them any
// more. Its value is the file's name.
const LastMetrics = "WEIR_LAST_METRICS"

// A Job is what a job's program says of itself.
type Job struct {
	Format   int                `json:"format"`
	Weir     string             `json:"weir"` // versions
	Go       string             `json:"go"`
	Module   string             `json:"module,omitempty"` // of the job
	Version  string             `json:"version,omitempty"`
	Topology *Topology          `json:"topology"`
	Settings []settings.Setting `json:"settings"`
	Flags    []Flag             `json:"flags,omitempty"` // of the job's own
	Schemas  *Schemas           `json:"schemas,omitempty"`
}

// Schemas are what a schema registry says of a job's topics.
type Schemas struct {
	Topics  []string `json:"topics"`            // that have schemas in one
	Problem string   `json:"problem,omitempty"` // why the job would not start
}

// A Flag is one that a job defines itself.
type Flag struct {
	Name    string `json:"name"`
	Default string `json:"default,omitempty"`
	Help    string `json:"help,omitempty"`
}
