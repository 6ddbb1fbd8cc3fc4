package describe

import (
	"cmp"
	"slices"

	"github.com/weirstream/weir/internal/data/remedy"
	"github.com/weirstream/weir/internal/sys/errclass"
)

// Diagnose is the environment variable that, together with Request, makes a job binary check its cluster and report the result
// in Job.Diagnosis. Its value is the time limit of each check, such as 15s.
const Diagnose = "WEIR_DIAGNOSE"

// Status is the outcome of a check, or the severity of a finding.
type Status string

// The statuses, in ascending order of severity.
const (
	OK        Status = "ok"
	Warning   Status = "warning"   // the application starts, with a limitation or a risk
	Unchecked Status = "unchecked" // the check could not be made, or could not finish
	Error     Status = "error"     // the application does not start, or fails later
)

func worst(a, b Status) Status {
	order := []Status{OK, Warning, Unchecked, Error}
	return order[max(0, slices.Index(order, a), slices.Index(order, b))]
}

// The names of the checks.
const (
	CheckSettings       = "settings"
	CheckConnection     = "connection"
	CheckTLS            = "tls"
	CheckAuthentication = "authentication"
	CheckProtocol       = "protocol"
	CheckBrokerConfigs  = "broker-configs"
	CheckACLs           = "acls"
	CheckTopics         = "topics"
	CheckPartitioning   = "partitioning"
	CheckClock          = "clock"
	CheckRegistry       = "schemas"
)

// CheckNames lists the checks in the order in which a Diagnosis has them.
var CheckNames = []string{
	CheckSettings, CheckConnection, CheckTLS, CheckAuthentication, CheckProtocol, CheckBrokerConfigs, CheckACLs, CheckTopics,
	CheckPartitioning, CheckClock, CheckRegistry,
}

// A Diagnosis is the result of streamrun doctor. Its JSON form is a contract.
type Diagnosis struct {
	Format int      `json:"format"`
	App    string   `json:"app"`
	Status Status   `json:"status"` // set by Conclude
	Checks []*Check `json:"checks"`
}

// A Check is one aspect of the cluster.
type Check struct {
	Name   string `json:"name"`
	Status Status `json:"status"` // that of the most severe finding
	// Optional is true if the check needs permissions that applications do not need.
	Optional bool      `json:"optional"`
	Summary  string    `json:"summary"` // what was found, or why the check was not made; may be empty
	Findings []Finding `json:"findings"`
}

// A Finding is a problem and its fix.
type Finding struct {
	Severity Status `json:"severity"`
	Topic    string `json:"topic,omitempty"`
	Problem  string `json:"problem"`
	Fix      string `json:"fix"`
}

// NewDiagnosis returns a Diagnosis in which no check has been made.
func NewDiagnosis(app string) *Diagnosis {
	d := &Diagnosis{Format: Format, App: app}
	for _, name := range CheckNames {
		d.Checks = append(d.Checks, &Check{
			Name: name, Status: Unchecked, Optional: name == CheckBrokerConfigs || name == CheckClock,
			Summary: "skipped because of another error", Findings: []Finding{},
		})
	}
	return d
}

// Begin returns the check of that name, which must be in CheckNames. The check is OK until a finding is added.
func (d *Diagnosis) Begin(name string) *Check {
	c := d.Checks[slices.Index(CheckNames, name)]
	if c.Status == Unchecked && len(c.Findings) == 0 {
		c.Status, c.Summary = OK, ""
	}
	return c
}

// RejectSettings adds each of the errors that err joins to the settings check.
func (d *Diagnosis) RejectSettings(err error) {
	c := d.Begin(CheckSettings)
	for _, one := range errclass.Split(err) {
		c.Add(FindingOf(Error, one, "correct the setting"))
	}
}

// Conclude sets the overall status. An optional check that could not be made does not affect it.
func (d *Diagnosis) Conclude() {
	d.Status = OK
	for _, c := range d.Checks {
		if !c.Optional {
			d.Status = worst(d.Status, c.Status)
			continue
		}
		for _, f := range c.Findings {
			if f.Severity != Unchecked {
				d.Status = worst(d.Status, f.Severity)
			}
		}
	}
}

// Add adds a finding.
func (c *Check) Add(f Finding) {
	c.Findings, c.Status = append(c.Findings, f), worst(c.Status, f.Severity)
}

// FindingOf converts an error of the startup to a Finding. defaultFix applies unless it is a remedy.Problem with remedies.
func FindingOf(severity Status, err error, defaultFix string) Finding {
	p := remedy.ProblemOf(err)
	return Finding{Severity: severity, Problem: p.Cause, Fix: cmp.Or(p.Advice(), defaultFix)}
}
