package topics

import (
	"errors"

	"github.com/weirstream/weir/internal/storage/inventory"
)

// A Problem is something about a topic that keeps the application from starting, or that deserves a warning.
type Problem struct {
	Topic   string // empty if it concerns no single topic
	Kind    Kind
	Warning bool // the application starts anyway
	Text    string
	Fix     string // empty if Text includes it
}

// Kind classifies a Problem.
type Kind string

// The kinds of problems.
const (
	MissingTopic Kind = "missing-topic" // a source, sink or dead-letter topic does not exist
	Partitioning Kind = "partitioning"  // partition counts do not match
	Config       Kind = "config"        // a topic config or an override is unsuitable, or cannot be read
	Creation     Kind = "creation"      // the brokers refuse to create an internal topic
	Inventory    Kind = "inventory"     // the topology is incompatible with the existing internal topics
)

// problemError is a Problem that stops the application.
type problemError struct {
	text  string
	cause error // the broker's error, or nil
}

func (e *problemError) Error() string { return e.text }
func (e *problemError) Unwrap() error { return e.cause }

func (p Problem) asError(cause error) error { return &problemError{p.Text + "; " + p.Fix, cause} }

// report logs each warning once, and returns the other problems as one error.
func (k *Manager) report(problems []Problem) error {
	var errs []error
	for _, p := range problems {
		switch {
		case !p.Warning && p.Kind == Partitioning:
			errs = append(errs, &inventory.RefusedError{Err: p.asError(nil)})
		case !p.Warning:
			errs = append(errs, p.asError(nil))
		case !k.warned[p]:
			if k.warned == nil {
				k.warned = map[Problem]bool{}
			}
			k.warned[p] = true
			k.Log.Warn("an internal topic does not have the recommended configuration", "topic", p.Topic, "problem", p.Text, "fix", p.Fix)
		}
	}
	return errors.Join(errs...)
}
