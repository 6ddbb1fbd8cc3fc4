package outbox

import (
	"errors"
	"fmt"
	"sync"
	"time"
)

// Ready returns nil if the [Relay] that reads from source is publishing or standing by. Otherwise it returns the reason:
// the relay is not running, is recovering from an error, or has made no progress for the duration of the [Lease]. It is
// safe for concurrent use; call it from a readiness probe.
func Ready(source Source) error {
	_, err := source.status().get()
	return err
}

// role is what a working relay does.
type role int

const (
	unavailable role = iota
	standby
	active
)

// status is the state of a relay, for probes and metrics. It is safe for concurrent use.
type status struct {
	validFor time.Duration // how long a confirmation counts; constant

	mu        sync.Mutex
	role      role
	confirmed time.Time
	cause     error // why the role is unavailable; nil before the relay has started
}

var (
	errNotStarted = errors.New("the outbox relay is starting")
	errStopped    = errors.New("the outbox relay has stopped")
)

// confirm records that the relay has just worked in the given role.
func (s *status) confirm(r role) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.role, s.confirmed, s.cause = r, time.Now(), nil
}

// fail records that the relay does not work, until the next confirmation.
func (s *status) fail(cause error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.role, s.cause = unavailable, cause
}

// get returns the current role, and the cause if it is unavailable.
func (s *status) get() (role, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	switch since := time.Since(s.confirmed); {
	case s.cause != nil:
		return unavailable, s.cause
	case s.role == unavailable:
		return unavailable, errNotStarted
	case since > s.validFor:
		return unavailable, fmt.Errorf("the outbox relay has been waiting for PostgreSQL or Kafka for %v", since.Round(time.Second))
	}
	return s.role, nil
}
