package store

import (
	"fmt"
	"time"
)

// Settings is the configuration of a state store or state variable. A state.Option changes it.
type Settings struct {
	TTL time.Duration // 0: rows are kept until they are deleted
}

// Validate returns an error unless the TTL is zero (no expiry) or at least one millisecond.
func (s Settings) Validate() error {
	if s.TTL < 0 || s.TTL > 0 && s.TTL < time.Millisecond {
		return fmt.Errorf("invalid TTL %v: must be at least a millisecond", s.TTL)
	}
	return nil
}
