package topics

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/weirstream/weir/internal/data/remedy"
	"github.com/weirstream/weir/internal/storage/releasecheck"
	"github.com/weirstream/weir/internal/sys/errclass"
	"github.com/weirstream/weir/internal/sys/sleep"
)

// HasMembers reports whether the application's consumer group has members.
func (k *Manager) HasMembers(ctx context.Context) (bool, error) {
	members, err := k.members(ctx)
	return len(members) > 0, err
}

func (k *Manager) members(ctx context.Context) ([]kadm.DescribedGroupMember, error) {
	groups, err := k.Admin.DescribeGroups(ctx, k.Plan.App)
	if err = errors.Join(err, groups.Error()); err != nil && !errors.Is(err, kerr.GroupIDNotFound) {
		return nil, fmt.Errorf("cannot describe consumer group %s: %w", k.Plan.App, err)
	}
	return groups[k.Plan.App].Members, nil
}

// otherInstances names the instances in the group, except for an earlier process of this one, which joining fences.
func (k *Manager) otherInstances(ctx context.Context) (names []string, _ error) {
	members, err := k.members(ctx)
	for _, m := range members {
		name := m.MemberID
		if m.InstanceID != nil {
			name, _, _ = strings.CutLast(*m.InstanceID, ".") // the number of the worker follows
		}
		if name != k.Instance {
			names = append(names, name)
		}
	}
	slices.Sort(names)
	return slices.Compact(names), err
}

// isInventoryReadOnly reports whether the brokers say that the application may read its inventory, but not write it.
func (k *Manager) isInventoryReadOnly(ctx context.Context) bool {
	req := kmsg.NewPtrMetadataRequest()
	req.Topics, req.IncludeTopicAuthorizedOperations = []kmsg.MetadataRequestTopic{{Topic: &k.Inventory.Topic}}, true
	resp, err := req.RequestWith(ctx, k.Client)
	if err != nil || len(resp.Topics) == 0 { // the caller asks again
		return false
	}
	allowed := resp.Topics[0].AuthorizedOperations
	return allowed&(1<<kmsg.ACLOperationRead) != 0 && allowed&(1<<kmsg.ACLOperationWrite) == 0
}

// awaitOldMembers repeats compareAtStartup while the topology must not run beside the members of the group. A member that has stopped or
// crashed looks like one that runs until its session times out. Members of this topology record it, which also ends the wait.
func (k *Manager) awaitOldMembers(ctx context.Context, l *Layout) (releasecheck.Facts, *releasecheck.Comparison, error) {
	deadline := time.Now().Add(3 * k.SessionTimeout) // the deployed release may have a longer one, or still be shutting down
	haveLeft := false
	for first := true; ; first = false {
		facts, c, err := k.compareAtStartup(ctx, l)
		if err == nil {
			err = c.StartErr()
		}
		if err != nil || len(c.Exclusive) == 0 || haveLeft {
			return facts, c, err
		}
		others, err := k.otherInstances(ctx)
		switch {
		case err != nil:
			return facts, c, err
		case len(others) == 0: // they may have written rows and records since the comparison
			haveLeft = true
			continue
		case k.isInventoryReadOnly(ctx): // they may have run this topology for long, without being able to record it
			return facts, c, nil
		case time.Now().After(deadline):
			return facts, c, errclass.TryAgain(fmt.Errorf("this release cannot run beside the instances %s: %s%s",
				strings.Join(others, ", "), c.Exclusive[0],
				remedy.List("stop them all, and start it again", `run "streamrun deploy", or start it with the setting deploy`,
					"if they already run it, resolve their warning about topic "+k.Inventory.Topic+", and restart them together")))
		case first:
			k.Log.Info("waiting for the instances of the deployed release to leave the group", "instances", others, "reason", c.Exclusive[0])
		}
		if err := sleep.For(ctx, time.Second); err != nil {
			return facts, c, err
		}
	}
}
