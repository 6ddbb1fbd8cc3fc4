package state

import (
	"fmt"
	"time"
)

// An Option configures an operator's state store or a processor's Value, List or Map.
type Option func(*Settings)

// Settings hold the result of applying Options.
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

// Validate returns an error if the settings are invalid.
func (s Settings) Validate() error {
	if s.TTL < 0 || s.TTL > 0 && s.TTL < time.Millisecond {
		return fmt.Errorf("invalid TTL %v: must be at least a millisecond", s.TTL)
	}
	return nil
}

// TTL expires an entry d after its last write, in event time: when the watermark reaches the timestamp of the latest
// record that updated it, plus d. Whether a record sees the entry depends on the watermark carried by that record, not
// on when the entry is physically deleted. d must be at least a millisecond. Windows and sessions expire on their own
// and accept no TTL.
func TTL(d time.Duration) Option { return func(s *Settings) { s.TTL = d } }
