package releasecheck

import (
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/weirstream/weir/checkpoint"
	"github.com/weirstream/weir/internal/data/remedy"
	"github.com/weirstream/weir/internal/dataflow/graph"
	"github.com/weirstream/weir/internal/storage/inventory"
)

// Facts is what Compare knows besides the inventory. Every field is optional. Maps are keyed by the stored topic names.
type Facts struct {
	App string // the application ID that wrote the inventory, if it differs from the plan's
	// Savepoint says that the inventory is a savepoint's. A restore leaves no abandoned topic behind, so every unmatched store with
	// rows needs a drop.
	Savepoint bool

	IDs        map[string]string // of the topology's topics that exist; nil trusts the inventory
	Partitions map[string]int32
	Bytes      map[string]int64
	Empty      map[string]bool // topics known to have no rows or unprocessed records
	// Unprocessed holds the repartition topics and database logs with records that no running release will process.
	Unprocessed map[string]bool
	InPlace     []string // the changelogs that the restore of a savepoint does not write

	// Stateless says that a release without internal topics has run: the group has offsets, but the inventory has no entries.
	Stateless bool
	// Unrecorded says that a release with internal topics has run, but the inventory has no entries, so a declared backfill is due.
	Unrecorded bool

	// Positions holds the committed offsets of all topics, also of former sources. It is needed only if a store is new or returns.
	Positions []checkpoint.Offset
	Losses    map[string]Loss // of the sources that the deployed release does not read

	Offsets []checkpoint.Offset // the group's committed offsets; nil if they were not read
	Ends    map[string][]int64  // end offsets of changelogs, by partition; an absent changelog is taken to have been written

	Drop []string // like graph.Plan.Dropped
}

// A Verdict says how a topology can be deployed on existing state.
type Verdict string

// The verdicts.
const (
	Rolling       Verdict = "rolling"        // it can run next to the deployed version
	StopFirst     Verdict = "stop-first"     // all instances of the deployed version must stop first
	NeedsRestore  Verdict = "needs-restore"  // the state must be rewritten from a savepoint
	NeedsBackfill Verdict = "needs-backfill" // a deployment must fill stores or sinks first
	Refused       Verdict = "refused"        // it would lose or misread state
)

// ExitCode returns the exit status of "streamrun plan".
func (v Verdict) ExitCode() int {
	return map[Verdict]int{Refused: 1, StopFirst: 3, NeedsRestore: 4, NeedsBackfill: 5}[v]
}

// An Action is what happens to the data of one internal topic.
type Action string

// The actions.
const (
	Kept         Action = "kept"
	Renamed      Action = "renamed"
	StartsEmpty  Action = "starts-empty"
	Orphaned     Action = "orphaned"
	Dropped      Action = "dropped"
	Migrated     Action = "migrated"
	Rekeyed      Action = "re-keyed"
	Backfilled   Action = "backfilled"
	Incompatible Action = "incompatible"
	Incomplete   Action = "incomplete" // the rows are readable, but would not match the table or topic that they are derived from
)

// A Change describes what a topology does with one store, repartition topic or database log.
type Change struct {
	Name   string `json:"name"` // of the operator, as declared
	Role   string `json:"role"`
	Action Action `json:"action"`
	Topic  string `json:"topic,omitempty"`        // empty if the topology does not use it
	Stored string `json:"stored_topic,omitempty"` // empty if there is no stored data

	Statement string `json:"statement,omitempty"` // the name of the SQL table or view that has the topic

	FromPartitions int32 `json:"from_partitions,omitempty"` // 0 if unknown
	ToPartitions   int32 `json:"to_partitions,omitempty"`
	Bytes          int64 `json:"bytes"` // -1 if unknown

	// Start says where the input of a history begins: at a time, at the "first record", or "unknown". It is empty for other topics.
	Start string `json:"start,omitempty"`

	Notes    []string `json:"notes,omitempty"`
	Problems []string `json:"problems,omitempty"` // the texts of Refusals

	Refusals []remedy.Problem `json:"-"` // why the topology is refused

	Node    *graph.Node       `json:"-"` // writes the topic; nil if the topology does not use it
	Migrate []graph.Migration `json:"-"` // must run on the stored values, also if Action is Rekeyed
	// UnlessEmpty lists stored topics that the verdict takes to hold data, besides Stored. Facts.Empty may change it.
	UnlessEmpty []string `json:"-"`
	Erase       Erasure  `json:"-"` // a restore that writes the topic must do so
	// MustDrain says that the topic stays, but is refused if it is in Facts.Unprocessed. A deployment drains it.
	MustDrain bool `json:"-"`

	statement           *statement // nil unless it is part of a SQL table or view
	newFields           []string   // zero in the stored values
	lacksDeletedRecords bool       // it is refused because of what a source has lost
}

func (c *Change) note(format string, args ...any) {
	c.Notes = append(c.Notes, fmt.Sprintf(format, args...))
}

// location returns "at file:line ", to follow the subject. It is empty if that has a location already.
func (c *Change) location() string {
	if c.statement != nil {
		return ""
	}
	return "at " + c.Node.Where + " "
}

// subject names the topic in messages.
func (c *Change) subject() string {
	if c.statement != nil {
		return c.statement.subject()
	}
	switch c.Role {
	case inventory.Repartition:
		return "repartition " + c.Name
	case inventory.DatabaseLog:
		return "database sink " + c.Name
	}
	return "store " + c.Name
}

// A Comparison is the result of Compare.
type Comparison struct {
	Verdict   Verdict  `json:"verdict"`
	Changes   []Change `json:"changes"`             // by topic name
	Problems  []string `json:"problems,omitempty"`  // the texts of Refusals
	Restores  []string `json:"restores,omitempty"`  // all reasons for NeedsRestore
	Reasons   []string `json:"reasons,omitempty"`   // all reasons for StopFirst
	Backfills []string `json:"backfills,omitempty"` // all reasons for NeedsBackfill
	Warnings  []string `json:"warnings,omitempty"`
	Notes     []string `json:"notes,omitempty"` // the texts of Cautions

	// Refusals lists all reasons for Refused.
	Refusals []remedy.Problem `json:"-"`
	// Cautions lists the problems that the release has if it has changed something that cannot be compared.
	Cautions []remedy.Problem `json:"-"`
	// Exclusive lists those Reasons that the consumer group cannot detect. A start must then wait until the group is empty.
	Exclusive []string `json:"-"`

	// Next is the inventory to write if the topology starts. Topics that do not exist yet have no ID in it.
	Next *inventory.Inventory `json:"-"`
	// Resume lists the offsets to commit before the topology starts: those without metadata, with the operator's watermarks.
	Resume []checkpoint.Offset `json:"-"`
	// AppliedDrops lists the entries of Facts.Drop and graph.Plan.Dropped without which state would have been refused or orphaned.
	AppliedDrops []string `json:"-"`
	// Added lists the stores, fields, state variables and timers that the stored state lacks, in the form of graph.Plan.Dropped.
	Added []string `json:"-"`
	// Backfill describes the side run, if a declared backfill has yet to run.
	Backfill *graph.Selection `json:"-"`
	// StaleTables lists the database tables that it does not correct.
	StaleTables []StaleTable `json:"-"`
	// Offers lists the backfills that Problems proposes.
	Offers []Offer `json:"-"`
	// Variants lists the other topologies that Problems may propose.
	Variants []Variant `json:"-"`
	// StoredKeyOf returns the deployed key encoding of a store.
	StoredKeyOf func(*graph.Node) string `json:"-"`

	historyLossOf func(*graph.Selection) (stores string, consent remedy.Remedy) // see comparer.historyLoss
	statements    statements
	language      remedy.Language
	rewrites      []remedy.Problem // Restores, with their remedies
}

// RequireRestore adds a reason for NeedsRestore that Compare cannot see, with its remedies. A refusal or a backfill takes precedence.
func (c *Comparison) RequireRestore(reason remedy.Problem) {
	c.rewrites = append(c.rewrites, reason)
	if c.Restores = append(c.Restores, reason.Error()); c.Verdict != Refused && c.Verdict != NeedsBackfill {
		c.Verdict = NeedsRestore
	}
}

// RequireStop adds a reason for StopFirst that Compare cannot see. Every verdict but Rolling takes precedence.
func (c *Comparison) RequireStop(reason string) {
	if c.Reasons = append(c.Reasons, reason); c.Verdict == Rolling {
		c.Verdict = StopFirst
	}
}

// Restored returns the inventory to write after a savepoint was restored for the topology p. ids holds the new topic IDs.
func (c *Comparison) Restored(p *graph.Plan, ids map[string]string) *inventory.Inventory {
	inv := inventory.FromTopics(p, maps.Clone(c.Next.Topics), ids)
	inv.Outline = c.Next.Outline
	return inv
}

// BackfillDrains reports whether there is a backfill for which no record may be in flight.
func (c *Comparison) BackfillDrains() bool { return c.Backfill != nil && !c.Backfill.OnlyCorrects() }

// Err returns a *RefusedError if the verdict is Refused.
func (c *Comparison) Err() error { return c.refusal(c.Refusals) }

// StartErr returns a *RefusedError if the topology cannot start on the state as it is.
func (c *Comparison) StartErr() error { return c.refusal(c.Obstacles()) }

// Obstacles lists the reasons why the topology cannot start on the state as it is, each with its remedy.
func (c *Comparison) Obstacles() []remedy.Problem {
	list := slices.Concat(c.Refusals, c.rewrites)
	for _, reason := range c.Backfills {
		list = append(list, remedy.Problem{Cause: reason, Remedies: []remedy.Remedy{deployRemedy}})
	}
	return list
}

func (c *Comparison) refusal(problems []remedy.Problem) error {
	if len(problems) == 0 {
		return nil
	}
	var errs []error
	for _, p := range problems {
		errs = append(errs, p)
	}
	return &inventory.RefusedError{Err: errors.Join(errs...), Restoring: c.Next != nil && c.Next.Restoring != nil}
}
