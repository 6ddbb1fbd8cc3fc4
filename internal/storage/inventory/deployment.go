package inventory

import (
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/weirstream/weir/internal/dataflow/graph"
)

// Releases holds the fields through which deployments coordinate with instances, and with each other.
type Releases struct {
	// Started lists the releases that have started since a deployment last stopped the application.
	Started []string `json:"started,omitempty"`
	// Replaced lists the releases that a deployment has stopped. Their instances stay idle.
	Replaced []string `json:"replaced,omitempty"`
	// Outdated lists the releases after which one with other stored data was started without a deployment. An instance that was outside
	// the group at that time must not return to it, unless it passes the comparison again.
	Outdated []string `json:"outdated,omitempty"`
	// Deploying is the deployment that is in progress, or was interrupted.
	Deploying *Deployment `json:"deploying,omitempty"`
	// Deployed is the last deployment that completed.
	Deployed *Deployment `json:"deployed,omitempty"`
	// SideRun is the side run of an unfinished backfill.
	SideRun *SideRun `json:"side_run,omitempty"`
	// FilledDatabases lists the database sinks that a side run has written. Unlike a topic, a database cannot be checked for results.
	FilledDatabases []string `json:"filled_databases,omitempty"`
}

// maxReleases limits the lists of Releases, which forget their oldest entries.
const maxReleases = 32

// A Deployment puts one release in the place of those that have started.
type Deployment struct {
	ID      string   `json:"id"`
	Release string   `json:"release"`
	Undoes  string   `json:"undoes,omitempty"` // the ID of the deployment that it rolls back
	Backup  string   `json:"backup,omitempty"` // location of a savepoint of the state before it
	Added   []string `json:"added,omitempty"`  // what a rollback may drop; see Comparison.Added
	// UndoneBackup is the Backup of the deployment that it rolls back, unless it has restored that.
	UndoneBackup string `json:"undone_backup,omitempty"`
	// Previous lists the other releases that had started when it completed.
	Previous []string `json:"previous,omitempty"`
	// Resumes lists the releases that may run again after this rollback, besides Release.
	Resumes []string `json:"resumes,omitempty"`

	// Stop asks all instances to leave the group and to wait. Whoever finds the lease expired may withdraw it; see Revoked.
	Stop bool `json:"stop,omitempty"`
	Lease
	Step     string `json:"step,omitempty"` // for people
	Progress string `json:"progress,omitempty"`
}

// A Lease says which process works on a deployment. It has expired for an observer that has seen the same value for Duration, so no
// clocks are compared.
type Lease struct {
	Holder   string `json:"holder,omitempty"` // empty if it was given up
	Renewals int64  `json:"renewals,omitempty"`
	LeaseMs  int64  `json:"lease_ms,omitempty"`
}

// A LeaseTimer measures for how long a lease has not been renewed.
type LeaseTimer struct {
	lease Lease
	since time.Time
}

// Remaining returns how long a lease is still valid.
func (t *LeaseTimer) Remaining(l Lease) time.Duration {
	if l != t.lease {
		t.lease, t.since = l, time.Now()
	}
	return max(leaseDuration(l.LeaseMs)-time.Since(t.since), 0)
}

// A SideRun is the application that computes a backfill. A restore or an application reset deletes its topics.
type SideRun struct {
	App       string    `json:"app"`
	Key       string    `json:"key"` // identifies what it computes
	Topics    []string  `json:"topics"`
	Databases []string  `json:"databases,omitempty"`
	Read      time.Time `json:"read"` // it has missed no tombstone that was written before this time
}

// ReleaseOf identifies a release by its build and its topology, which may depend on flags. p must not be expanded.
func ReleaseOf(build string, p *graph.Plan) string {
	parts := []any{p.Fingerprint(), Of(p, make([]int32, len(p.Subs))), OutlineOf(p)}
	for _, n := range p.Sagas() {
		parts = append(parts, n.Saga.Steps, n.Saga.Pivot)
	}
	text, _ := json.Marshal(parts) // plain data cannot fail
	return fmt.Sprintf("%.6x-%.4x", sha256.Sum256([]byte(build)), sha256.Sum256(text))
}

// SameTopology reports whether two releases differ at most in their build. It is false if the ID of one names no topology.
func SameTopology(a, b string) bool {
	_, topology, known := strings.Cut(a, "-")
	return known && strings.HasSuffix(b, "-"+topology)
}

// ErrMustWait says that a deployment keeps an instance from running.
var ErrMustWait = errors.New("a deployment has stopped this release")

// MustWait reports whether the instances of a release must stay out of the group. inv may be nil.
func (inv *Inventory) MustWait(release string) bool {
	return inv != nil && (inv.Deploying != nil && inv.Deploying.Stop || slices.Contains(inv.Replaced, release))
}

// RecordStart notes that an instance of a release has started.
func (r *Releases) RecordStart(release string) {
	r.Started = withNames(without(r.Started, release), release)
}

// LastStarted returns the release that has started or was deployed last, or "".
func (r Releases) LastStarted() string {
	if len(r.Started) == 0 {
		return ""
	}
	return r.Started[len(r.Started)-1]
}

// OutdateOthers adds the releases with another topology to Outdated.
func (r *Releases) OutdateOthers(release string) {
	others := slices.DeleteFunc(slices.Clone(r.Started), func(other string) bool { return SameTopology(release, other) })
	r.Outdated = withNames(r.Outdated, others...)
}

// RecordAccepted notes that a release has passed the comparison.
func (r *Releases) RecordAccepted(release string) { r.Outdated = without(r.Outdated, release) }

// SetSideRun records a side run, or nil.
func (r *Releases) SetSideRun(side *SideRun) {
	if r.SideRun = side; side != nil {
		r.FilledDatabases = withNames(r.FilledDatabases, side.Databases...)
	}
}

func withNames(list []string, more ...string) []string {
	for _, name := range more {
		if name != "" && !slices.Contains(list, name) {
			list = append(slices.Clip(list), name)
		}
	}
	return list[max(len(list)-maxReleases, 0):]
}

func without(list []string, names ...string) []string {
	return slices.DeleteFunc(slices.Clone(list), func(name string) bool { return slices.Contains(names, name) })
}

// IsHeldBy reports whether a process holds the lease of the deployment in progress.
func (r Releases) IsHeldBy(holder string) bool {
	return r.Deploying != nil && r.Deploying.Holder == holder
}

// Revoke ends the lease of the deployment in progress. The deployed release may run again, unless its state is being rewritten.
// A restore sets its mark only while it holds the lease, so the two exclude each other.
func (c *Control) Revoke() {
	d := *c.Deploying
	d.Lease, d.Stop, d.Step, d.Progress = Lease{}, c.Restoring != nil, "interrupted", ""
	c.Deploying = &d
}

// Complete records that the deployment in progress has succeeded. If it has stopped other releases, they stay stopped.
func (r *Releases) Complete() {
	d := *r.Deploying
	d.Previous = without(r.Started, d.Release)
	if d.Stop {
		r.Replaced, r.Started = withNames(r.Replaced, r.Started...), nil
	}
	running := append(slices.Clip(d.Resumes), d.Release)
	r.Replaced, r.Started = without(r.Replaced, running...), withNames(r.Started, running...)
	d.Lease, d.Stop, d.Step, d.Progress = Lease{}, false, "", ""
	r.Deploying, r.Deployed = nil, &d
}

// AdoptRemedy says how to make a deployed release known to the next deployment.
const AdoptRemedy = "first roll out the deployed topology with this version of Weir and the setting deploy"
