package serde

import "context"

// Use is the argument of [Preparer.Prepare]. It names the topic that a serde is being set up for, and says whether the
// serde handles keys or values and whether the app reads or writes them.
type Use struct {
	Topic string
	Key   bool // true for keys, false for values
	Write bool // true if the app writes the topic, false if it reads it
	Dry   bool // dry run: check that Prepare would succeed, without side effects
}

// Preparer is a serde that needs per-topic setup, such as looking up or registering a schema. At startup, the app calls
// Prepare for every topic that it reads or writes. [Temporary] errors are retried for up to a minute, and any other
// error fails startup. For topics chosen by Stream.Route, Prepare is called before the first record is written.
//
// Topology.Use rejects a Preparer, because state stores and internal topics must be readable without external services.
type Preparer interface {
	// Prepare sets the serde up for u. It may be called repeatedly and concurrently.
	Prepare(ctx context.Context, u Use) error
}

// PreparerOf finds the part of the serde s that needs per-topic setup, such as schema registration. It returns s itself
// if s implements [Preparer], or else a wrapped serde that does, such as the key serde of [Windowed]. It returns nil if
// there is none.
func PreparerOf(s any) Preparer {
	for {
		if p, ok := s.(Preparer); ok {
			return p
		}
		outer, ok := s.(interface{ inner() any })
		if !ok {
			return nil
		}
		s = outer.inner()
	}
}

func (s *windowed[K]) inner() any     { return s.key }
func (s *timeWindowed[K]) inner() any { return s.key }
