package worker

import (
	"context"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/weirstream/weir/internal/sys/sleep"
)

const (
	displacedAgain = 200 * time.Millisecond // how often the group is asked about whoever has the worker's name
	displacedFor   = 3                      // for how many sessions: a broker that has trouble may begin to count anew
)

// displaced says what to do when the group knows another member by the worker's name. It may be another process, which
// stays; or the worker itself as it was before: a broker that dies during a rebalance forgets who has joined last, and
// takes him for the impostor. Nobody is heard of that one, so it is gone when its session is over.
func (w *Worker) displaced(because error) error {
	name, group := w.cfg.Client.Instance, w.cfg.Client.Group
	w.cfg.Log.Warn("the group knows another member by the name of this worker: if it is another process, this one will end, "+
		"since ids must be unique", "worker", name, "error", because)
	ctx, cancel := context.WithTimeout(w.lasting, displacedFor*w.cfg.Client.SessionTimeout)
	defer cancel()
	for sleep.For(ctx, displacedAgain) == nil {
		groups, err := w.cfg.Admin.DescribeGroups(ctx, group)
		if err == nil && groups[group].Err == nil && !isMember(groups[group], name) {
			return &errRebuild{because}
		}
	}
	return fmt.Errorf("group %s: another process has joined as instance %s: ids must be unique: %w", group, name, because)
}

func isMember(g kadm.DescribedGroup, instance string) bool {
	for _, m := range g.Members {
		if m.InstanceID != nil && *m.InstanceID == instance {
			return true
		}
	}
	return false
}
