package saga

import (
	"fmt"
	"strconv"
	"time"

	"github.com/weirstream/weir/internal/data/sagadef"
	"github.com/weirstream/weir/state"
	"github.com/weirstream/weir/stream"
)

// The names of the coordinator's state variables are stored. Package sagadef has those that streamrun queries.
const (
	progressVariable = sagadef.ProgressVariable
	dataVariable     = sagadef.DataVariable
	stuckVariable    = sagadef.StuckVariable
	timerVariable    = "due"

	tenantProgressVariable = sagadef.TenantProgressVariable
	tenantDataVariable     = sagadef.TenantDataVariable
	tenantStuckVariable    = sagadef.TenantStuckVariable
	tenantIDVariable       = "tenant-ids"
	tenantDeadlineVariable = "tenant-deadlines"
	tenantTimerVariable    = "tenant-due"

	signalsVariable = sagadef.SignalsVariable

	earlyVariable      = "early"
	earlyTimerVariable = "early-due"
)

// A store holds the progress and the deadlines of the current key's sagas.
//
// Most keys have one saga, the primary one, which is in value variables and has a timer of its own. While it exists, the sagas of other
// tenants with the same key are secondary: they are in maps, and share a timer. A saga stays where it started. All have the record key
// as their state key, so they move with their replies when the partition count changes.
type store struct {
	primary *state.Value[progress]
	timer   *stream.Timer // set unless the primary saga is stuck

	// stuck is a copy of one stuck saga of the key, the primary one if possible. The gauge counts these rows, and streamrun lists
	// them without reading the others.
	stuck *state.Value[progress]

	secondary      *state.Map[string, progress] // by saga ID
	secondaryStuck *state.Map[string, progress] // copies, by saga ID
	secondaryIDs   *state.Map[string, string]   // by tenant
	deadlines      *state.Map[string, trace]    // by deadlineKey, for each secondary saga that is not stuck
	sharedTimer    *stream.Timer                // set to the first of deadlines
	firing         bool                         // in the callback of sharedTimer, which may set it only to a later time
	corruption     error                        // what the current call has found in deadlines; the coordinator resets and returns it
}

// A row is a saga as it was loaded.
type row struct {
	progress
	secondary bool
}

// declare declares all variables except the timers, whose callbacks are generic.
func (s *store) declare(op *stream.Operator) {
	s.primary, s.stuck = op.Value[progress](progressVariable), op.Value[progress](stuckVariable)
	op.Gauge(s.stuck)
	s.secondary, s.secondaryStuck = op.Map[string, progress](tenantProgressVariable), op.Map[string, progress](tenantStuckVariable)
	s.secondaryIDs, s.deadlines = op.Map[string, string](tenantIDVariable), op.Map[string, trace](tenantDeadlineVariable)
}

// byID returns the saga with an ID.
func (s *store) byID(id string) (r row, exists bool) {
	if r.progress, exists = s.primary.Get(); exists && r.ID == id {
		return r, true
	}
	p, exists := s.secondary.Get(id)
	return row{p, true}, exists
}

func (s *store) has(id string) bool {
	_, exists := s.byID(id)
	return exists
}

// byTenant returns the saga that occupies the key for a tenant. If there is none, the result says where a new one goes. Sagas are
// separate only if both have a tenant, so that a start is still a duplicate if its producer has just begun to name one.
func (s *store) byTenant(tenant string) (r row, exists bool) {
	primary, hasPrimary := s.primary.Get()
	if hasPrimary && primary.Tenant == tenant {
		return row{progress: primary}, true
	}
	if tenant != "" {
		if id, exists := s.secondaryIDs.Get(tenant); exists {
			return s.byID(id)
		}
	}
	if hasPrimary && (tenant == "" || primary.Tenant == "") {
		return row{progress: primary}, true
	}
	return row{secondary: hasPrimary}, false
}

// addressee returns the saga that a message is for, and the number of sagas that match it, up to 2.
func (s *store) addressee(m *message) (r row, n int) {
	if m.ID != "" || m.Tenant != "" {
		var exists bool
		if m.ID != "" {
			r, exists = s.byID(sagaOf(m.ID))
		} else {
			r, exists = s.byTenant(m.Tenant)
		}
		if exists {
			n = 1
		}
		return r, n
	}
	if p, exists := s.primary.Get(); exists {
		r, n = row{progress: p}, 1
	}
	for _, p := range s.secondary.All() {
		if r, n = (row{p, true}), n+1; n > 1 {
			break
		}
	}
	return r, n
}

// save stores the result of a transition of the saga old. A timer that it sets continues tr.
func (s *store) save(old *row, t *transition, tr trace) {
	switch {
	case old.secondary:
		s.saveSecondary(old, t, tr)
	case t.expired:
		s.primary.Clear()
	default:
		if t.Stuck {
			s.timer.Cancel()
		} else if t.wake != 0 {
			s.timer.Set(time.UnixMilli(t.wake))
		}
		if t.changed || len(t.Branches) > 0 || len(t.inbox.stored.obsolete) > 0 {
			s.primary.Set(t.progress)
		}
	}
	if old.Stuck || t.Stuck {
		s.copyStuck()
	}
}

func (s *store) saveSecondary(old *row, t *transition, tr trace) {
	if t.expired || t.Stuck || t.wake != 0 {
		if t.Due != 0 {
			s.deadlines.Delete(deadlineKey(t.Due, t.ID))
		}
		if t.Due = 0; !t.expired && !t.Stuck {
			t.Due = t.wake
			s.deadlines.Put(deadlineKey(t.Due, t.ID), tr)
		}
		s.setSharedTimer()
	}
	if t.expired {
		s.secondary.Delete(t.ID)
		s.secondaryIDs.Delete(t.Tenant)
		return
	}
	s.secondary.Put(t.ID, t.progress)
	if old.Version == 0 {
		s.secondaryIDs.Put(t.Tenant, t.ID)
	}
	if t.Stuck {
		s.secondaryStuck.Put(t.ID, t.progress)
	} else if old.Stuck {
		s.secondaryStuck.Delete(t.ID)
	}
}

func (s *store) copyStuck() {
	if p, _ := s.primary.Get(); p.Stuck {
		s.stuck.Set(p)
		return
	}
	for _, p := range s.secondaryStuck.All() {
		s.stuck.Set(p)
		return
	}
	s.stuck.Clear()
}

// A deadline is an entry of store.deadlines.
type deadline struct {
	at    int64
	id    string
	trace trace
}

const deadlineDigits = 16

// deadlineKey sorts by time.
func deadlineKey(at int64, id string) string { return fmt.Sprintf("%0*x%s", deadlineDigits, at, id) }

// parseDeadlineKey accepts only what deadlineKey returns. No transition would delete another key, so it would fire without end.
func parseDeadlineKey(key string) (at int64, id string, ok bool) {
	if len(key) < deadlineDigits {
		return 0, "", false
	}
	at, err := strconv.ParseInt(key[:deadlineDigits], 16, 64)
	id = key[deadlineDigits:]
	return at, id, err == nil && key == deadlineKey(at, id)
}

func (s *store) firstDeadline() (_ deadline, exists bool) {
	for key, tr := range s.deadlines.Range().All() {
		at, id, ok := parseDeadlineKey(key)
		if !ok {
			s.corruption = fmt.Errorf("entry %.100q of state variable %s is corrupt; restore a savepoint", key, tenantDeadlineVariable)
		}
		return deadline{at, id, tr}, ok
	}
	return deadline{}, false
}

// fireShared calls fire for each deadline up to at. Its transition must delete that deadline, or move it beyond at.
func (s *store) fireShared(at time.Time, fire func(row, trace)) {
	s.firing = true
	defer func() {
		s.firing = false
		s.setSharedTimer()
	}()
	for due, exists := s.firstDeadline(); exists && due.at <= at.UnixMilli(); due, exists = s.firstDeadline() {
		saga, exists := s.byID(due.id)
		if !exists { // the state store has failed, which fails the call
			return
		}
		fire(saga, due.trace)
	}
}

func (s *store) setSharedTimer() {
	if s.firing {
		return
	}
	if first, exists := s.firstDeadline(); exists {
		s.sharedTimer.Set(time.UnixMilli(first.at))
	} else {
		s.sharedTimer.Cancel()
	}
}
