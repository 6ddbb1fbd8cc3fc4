package main

import (
	"fmt"

	"github.com/weirstream/weir/cmd/streamrun/internal/cli"
	"github.com/weirstream/weir/internal/data/remedy"
	"github.com/weirstream/weir/internal/job/describe"
)

// checkSagaReplay refuses to replay outputs with a job whose restore would skip the replies of its sagas. A restore runs in the job's
// binary, so a newer streamrun does not correct that.
func checkSagaReplay(t *describe.Topology, replayOutputs bool) error {
	for _, s := range t.Sagas() {
		if s.Inferred && replayOutputs {
			return cli.Failed(fmt.Errorf("the job was built with a version of Weir whose restore skips reply topic %s, so sagas of %s that "+
				"were canceled or compensated since the savepoint would continue"+remedy.List(
				"build the same release with this version of Weir",
				"run streamrun restore with --sources FILE, and list there the offsets of %[1]s that streamrun savepoint show --json prints",
			), s.Replies, s.Name))
		}
	}
	return nil
}
