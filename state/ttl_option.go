package state

import (
	"fmt"
	"time"
)

// An Option configures an operator's state store or a processor's Value, List or Map.
type Option func(*Settings)

// Settings is the configuration of a state store or state variable, built from options such as [TTL].
//
// Used by the engine; applications do not need it.
type Settings struct {
	TTL time.Duration // 0: rows are kept until they are deleted
}

// SettingsOf applies opts in order and returns the result.
func SettingsOf(opts []Option) (s Settings) {
	for _, o := range opts {
		o(&s)
	}
	return s
}

// Validate returns an error unless the TTL is zero (no expiry) or at least one millisecond.
func (s Settings) Validate() error {
	if s.TTL < 0 || s.TTL > 0 && s.TTL < time.Millisecond {
		return fmt.Errorf("invalid TTL %v: must be at least a millisecond", s.TTL)
	}
	return nil
}

// TTL sets the time to live of state entries: an entry expires d after its last write. d must be at least a
// millisecond.
//
// The TTL is measured in event time. An entry expires when the watermark reaches d past the timestamp of the latest
// record that updated it. Records processed at or after that watermark do not see the entry, even if it has not been
// physically deleted yet.
//
// Windows and sessions expire on their own and accept no TTL.
func TTL(d time.Duration) Option { return func(s *Settings) { s.TTL = d } }
