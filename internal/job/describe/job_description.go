package describe

import (
	"github.com/weirstream/weir/internal/job/settings"
)

// Request is the environment variable that makes a job binary print its description (a Job, as JSON) and exit. Its
// value is the newest Format that the caller supports.
const Request = "WEIR_DESCRIBE"

// CheckSchemas is the environment variable that, together with Request, makes a job binary check its schemas against
// the schema registry and report the result in Job.Schemas. No schema is registered.
const CheckSchemas = "WEIR_CHECK_SCHEMAS"

// CheckBrokers is the environment variable that makes a program refuse to run on other brokers than those of WEIR_BROKERS.
const CheckBrokers = "WEIR_CHECK_BROKERS"

// LastMetrics is the environment variable that names a file to which a job binary writes its final metrics on exit,
// when they can no longer be scraped.
const LastMetrics = "WEIR_LAST_METRICS"

// Job is the description that a job binary prints when the Request variable is set.
type Job struct {
	Format   int                `json:"format"`
	Weir     string             `json:"weir"` // Weir version
	Go       string             `json:"go"`
	Module   string             `json:"module,omitempty"` // main module of the job
	Version  string             `json:"version,omitempty"`
	Topology *Topology          `json:"topology"`
	Settings []settings.Setting `json:"settings"`
	Flags    []Flag             `json:"flags,omitempty"` // flags defined by the job itself
	Schemas  *Schemas           `json:"schemas,omitempty"`
	Commands []string           `json:"commands,omitempty"` // see package command
	Embedded bool               `json:"embedded,omitempty"` // the program has its own main function, which may ignore the settings

	Diagnosis *Diagnosis `json:"diagnosis,omitempty"`
}

// Schemas is the result of checking a job's schemas against the schema registry.
type Schemas struct {
	Topics  []string `json:"topics"`            // topics that use a schema registry
	Problem string   `json:"problem,omitempty"` // why the job would not start
}

// Flag describes a command-line flag defined by the job rather than by Weir.
type Flag struct {
	Name    string `json:"name"`
	Default string `json:"default,omitempty"`
	Help    string `json:"help,omitempty"`
}
