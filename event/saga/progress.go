package saga

import (
	"cmp"
	"crypto/sha256"
	"encoding/binary"
	"encoding/hex"
	"slices"
	"strconv"
	"strings"
)

// progress is the stored state of one saga, without its data. The MessagePack names are a stored format, and are short because
// the row is written at every transition. The JSON names are a contract with streamrun. Times are in Unix milliseconds.
type progress struct {
	ID    string `msgpack:"i" json:"id"` // distinguishes the sagas that have used one key
	Phase Phase  `msgpack:"p" json:"phase"`
	Step  string `msgpack:"s,omitempty" json:"step,omitempty"`

	// Done lists the finished steps in the order in which they ran. Compensation removes each step when its Undo begins.
	Done []string `msgpack:"d,omitempty" json:"done,omitempty"`
	// Skipped lists the steps that an operator has done by hand. Their participants have no record of them, and would undo nothing.
	Skipped []string `msgpack:"h,omitempty" json:"skipped,omitempty"`
	// Omitted lists the steps whose condition was false. It is not evaluated again, since the data may have changed.
	// See also added_steps.go.
	Omitted []string `msgpack:"o,omitempty" json:"omitted,omitempty"`
	// Undoable lists the steps that were sent while they had an Undo, and the adopted ones. A later definition does not tell
	// whether a step behind its pivot had one.
	Undoable []string `msgpack:"U,omitempty" json:"undoable,omitempty"`

	// Settled lists the steps whose late replies are no news: those that a compensation covers, and those that an operator has had
	// the saga forget. It is complete if AllSettled is set. See also noteRefusal and withoutUndoNote.
	Settled    []string `msgpack:"S,omitempty" json:"-"`
	AllSettled bool     `msgpack:"A,omitempty" json:"-"`
	// Conflicts lists the steps that an abandoned history has undone although this saga needs them, or has done although this saga
	// cannot undo them. See adoption.go.
	Conflicts []string `msgpack:"X,omitempty" json:"conflicts,omitempty"`

	Attempt int  `msgpack:"a,omitempty" json:"attempt,omitempty"` // commands sent for Step in this phase
	Spent   int  `msgpack:"n,omitempty" json:"-"`                 // Attempt at the last retry by an operator
	Backoff bool `msgpack:"b,omitempty" json:"backoff,omitempty"` // the timer sends the next attempt
	Stuck   bool `msgpack:"k,omitempty" json:"stuck,omitempty"`   // no timer is set
	Acted   bool `msgpack:"x,omitempty" json:"-"`                 // Step succeeded, but its reply could not be applied

	// Branches holds the other open steps of a parallel group. See parallel.go.
	Branches []branch `msgpack:"B,omitempty" json:"branches,omitempty"`
	Wake     int64    `msgpack:"W,omitempty" json:"-"` // the deadline of Step, while there are Branches

	// Signals is empty once the inbox is loaded. See inbox.upgrade.
	Signals []string `msgpack:"G,omitempty" json:"signals,omitempty"`

	// Unordered is set until the saga has received a record that was written after its start. See holdPivot.
	Unordered bool `msgpack:"O,omitempty" json:"-"`

	// Pivot only grows, so that a changed definition cannot make the saga compensate after its point of no return.
	Pivot pivotState `msgpack:"v,omitempty" json:"pivot,omitempty"`

	Error string `msgpack:"e,omitempty" json:"error,omitempty"` // the latest failure of Step
	Cause string `msgpack:"c,omitempty" json:"cause,omitempty"` // why the saga compensates

	Version int64 `msgpack:"q" json:"version"` // the number of transitions
	Started int64 `msgpack:"t" json:"started"`
	Updated int64 `msgpack:"u" json:"updated"`
	Latest  int64 `msgpack:"l,omitempty" json:"-"` // the latest timestamp of a record that changed the saga; while Unordered, the start's
	Due     int64 `msgpack:"w,omitempty" json:"-"` // the saga's deadline, unless it has a timer of its own

	// From the envelope of the start.
	Tenant      string `msgpack:"T,omitempty" json:"tenant,omitempty"`
	Correlation string `msgpack:"R,omitempty" json:"correlation,omitempty"`
	Causation   string `msgpack:"C,omitempty" json:"causation,omitempty"`
}

// pivotState is a saga's position relative to the pivot. The values are stored.
type pivotState uint8

const (
	beforePivot pivotState = iota
	pivotSent
	pivotPassed
)

const undoSuffix = ":undo"

func (p *progress) ended() bool   { return p.Phase == Completed || p.Phase == Compensated }
func (p *progress) undoing() bool { return p.Phase == Compensating }

// expiredAt reports whether Retain had passed when a record was written. After a restore or downtime, the saga's timer is late, and
// a key that has been used again would otherwise seem to be in use. For a record that was waiting while the saga ended, Retain counts
// from the timestamp of the saga's last record, since a restore moves the end.
func (p *progress) expiredAt(written, retain int64) bool {
	end := p.Updated
	if written < end {
		end = cmp.Or(p.Latest, end)
	}
	return p.ended() && !p.Stuck && written >= end+retain
}

// retriable reports whether the current command is retried after a refusal.
func (p *progress) retriable() bool { return p.undoing() || p.Pivot == pivotPassed }

// commandID returns the ID of the current command.
func (p *progress) commandID() string {
	if p.undoing() {
		return p.ID + ":" + p.Step + undoSuffix
	}
	return p.ID + ":" + p.Step
}

// owns reports whether id is the ID of this saga or has the form of its command IDs.
func (p *progress) owns(id string) bool { return sagaOf(id) == p.ID }

// sagaOf returns the saga ID in a saga ID or command ID.
func sagaOf(id string) string {
	saga, _, _ := strings.Cut(id, ":")
	return saga
}

// stepOf returns the name of the step in a command ID.
func stepOf(commandID string) string {
	_, rest, _ := strings.Cut(commandID, ":")
	step, _, _ := strings.Cut(rest, ":")
	return step
}

// isUndo reports whether a command ID is that of an Undo. A step may itself be named "undo".
func isUndo(commandID string) bool { return strings.Count(commandID, ":") == 2 }

// with returns list with the names that it lacks.
func with(list []string, names ...string) []string {
	for _, name := range names {
		if !slices.Contains(list, name) {
			list = append(list, name)
		}
	}
	return list
}

// without returns a copy of list without names. An empty result is nil, as it is after decoding.
func without(list []string, names ...string) (rest []string) {
	for _, name := range list {
		if !slices.Contains(names, name) {
			rest = append(rest, name)
		}
	}
	return rest
}

// reason returns Status.Reason.
func (p *progress) reason() string { return cmp.Or(p.Error, p.Cause) }

// statusID returns the event ID of the latest status, which differs from all command IDs.
func (p *progress) statusID() string { return p.ID + "#" + strconv.FormatInt(p.Version, 10) }

// deriveID returns a saga ID. The encoding is a contract: a start that is processed again must yield the same command IDs.
func deriveID(parts ...string) string {
	text := make([]byte, 0, 192)
	for _, part := range parts {
		text = append(binary.AppendUvarint(text, uint64(len(part))), part...)
	}
	sum := sha256.Sum256(text)
	return hex.EncodeToString(sum[:16])
}
