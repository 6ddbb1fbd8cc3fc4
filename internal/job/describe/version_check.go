package describe

import (
	"errors"
	"slices"

	"github.com/weirstream/weir/internal/data/remedy"
	"github.com/weirstream/weir/internal/dataflow/graph"
)

// ErrNewer is the error for a description whose Format is unknown.
var ErrNewer = errors.New("the job was built with a newer Weir than this streamrun; upgrade streamrun, for example with " +
	"go install ./cmd/streamrun in a current clone of Weir")

var errNoProperties = errors.New("the job was built with a version of Weir that is too old for this streamrun, because it does not " +
	"state what its operators do" + remedy.List(
	"rebuild the job with this version of Weir, and follow the steps in CHANGELOG.md",
	"use the streamrun of the job's version",
))

// CheckVersion returns an error if streamrun would misread the description. Whoever reads one from a job must call it first.
func (t *Topology) CheckVersion() error {
	if t.Format > Format {
		return ErrNewer
	}
	hasProperties := func(o Operator) bool { return o.Properties != graph.Properties{} }
	for _, sub := range t.Subs {
		if !slices.ContainsFunc(sub.Operators, hasProperties) { // Restrict hides some operators, but never a source
			return errNoProperties
		}
	}
	return nil
}
