package savepoint

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"slices"
	"time"
)

// Entry describes a savepoint that List found.
type Entry struct {
	ID       string    `json:"id"`
	Location string    `json:"location"`
	Status   string    `json:"status"`
	Problem  string    `json:"problem,omitempty"` // why the status is not Complete
	Created  time.Time `json:"created"`           // the cut or, without a manifest, the start of the attempt
	App      string    `json:"app,omitempty"`
	Drained  bool      `json:"drained"`
	Records  int64     `json:"records"`
	Bytes    int64     `json:"bytes"`

	AnyRelease bool   `json:"any_release,omitempty"` // taken with --any-release, or by a restore
	ReplacedBy string `json:"replaced_by,omitempty"` // see Manifest
	Release    string `json:"release,omitempty"`
	Deployment string `json:"deployment,omitempty"`
}

// The values of Entry.Status. They reflect only the manifest.
const (
	Complete   = "complete"
	Incomplete = "incomplete"
	Corrupt    = "corrupt"
	Newer      = "newer"
)

// List returns the savepoints under dest, oldest first. It ignores everything that is not named like a savepoint.
func List(ctx context.Context, dest string) ([]Entry, error) {
	storage, err := OpenStorage(dest)
	if err != nil {
		return nil, err
	}
	names, err := storage.List(ctx)
	if err != nil {
		return nil, fmt.Errorf("cannot list the savepoints in %s: %w", dest, err)
	}
	entries := []Entry{}
	for _, id := range names {
		began, err := time.Parse(idTimeLayout, id[:min(len(id), len(idTimeLayout))])
		if err != nil || !idPattern.MatchString(id) {
			continue
		}
		e := Entry{ID: id, Location: join(dest, id), Status: Complete, Created: began}
		s, err := Open(ctx, e.Location)
		switch {
		case err == nil:
			e.Created, e.App, e.Drained = s.Manifest.Created, s.Manifest.App, s.Manifest.Drained
			e.AnyRelease, e.ReplacedBy, e.Deployment = s.Manifest.Topology == nil, s.Manifest.ReplacedBy, s.Manifest.Deployment
			e.Release = s.Manifest.Release
			e.Records, e.Bytes = s.Manifest.Size()
		case errors.Is(err, ErrIncomplete):
			e.Status, e.Problem = Incomplete, err.Error()
		case errors.Is(err, ErrCorrupt):
			e.Status, e.Problem = Corrupt, err.Error()
		case errors.Is(err, ErrNewer):
			e.Status, e.Problem = Newer, err.Error()
		case errors.Is(err, fs.ErrNotExist): // deleted meanwhile
			continue
		default:
			return nil, err
		}
		entries = append(entries, e)
	}
	slices.SortFunc(entries, func(a, b Entry) int { return cmp.Or(a.Created.Compare(b.Created), cmp.Compare(a.ID, b.ID)) })
	return entries, nil
}

// AbandonedAfter is the age from which an incomplete savepoint is no longer assumed to be in progress.
const AbandonedAfter = 24 * time.Hour

// A Series is a set of savepoints that can replace each other. A safety savepoint holds state that an operator has given up, so it must
// not displace a regular one. Not every safety savepoint has ReplacedBy, but none has a release.
type Series struct {
	App        string
	AnyRelease bool
	Deployment bool // taken for the rollback of a deployment
}

// Series returns the series of a complete savepoint.
func (e Entry) Series() Series { return Series{e.App, e.AnyRelease, e.Deployment != ""} }

// Expired selects from the result of List the savepoints to delete: all but the newest keep complete ones of each Series, and
// abandoned incomplete ones. It selects no savepoint whose manifest cannot be read, because its application is unknown.
//
// A restored savepoint stays until keep savepoints have followed its restore. Those in between may be of the release that it rolled back.
func Expired(entries []Entry, keep int, now time.Time) (expired []Entry) {
	newer, isKept := map[Series]int{}, map[string]bool{}
	for _, e := range slices.Backward(entries) {
		if e.Status != Complete {
			continue
		}
		if newer[e.Series()]++; newer[e.Series()] <= keep {
			isKept[e.ID] = true
		}
		if e.ReplacedBy != "" && newer[Series{App: e.App}] < keep {
			isKept[e.ReplacedBy] = true
		}
	}
	for _, e := range entries {
		if e.Status == Complete && !isKept[e.ID] || e.Status == Incomplete && now.Sub(e.Created) > AbandonedAfter {
			expired = append(expired, e)
		}
	}
	return expired
}

// Delete removes the savepoint, whatever its status.
func (e Entry) Delete(ctx context.Context) error {
	storage, err := OpenStorage(e.Location)
	if err != nil {
		return err
	}
	return (&Savepoint{Location: e.Location, storage: storage}).Delete(ctx)
}
