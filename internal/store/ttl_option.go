package store

import (
	"fmt"
	"time"
)

// An Option configures an operator's state store or a processor's Value, List or Map.
type Option func(*Settings)

// Settings is the configuration of a state store or state variable, built from options such as [TTL].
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

// TTL implements state.TTL.
func TTL(d time.Duration) Option { return func(s *Settings) { s.TTL = d } }
