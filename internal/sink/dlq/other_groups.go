package dlq

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/weirstream/weir/checkpoint"
	"github.com/weirstream/weir/internal/dataflow/flow"
	"github.com/weirstream/weir/internal/kafka/assignor"
)

// groupIndex lists the groups that read each topic, according to their members or their offsets.
type groupIndex struct {
	byTopic map[string]map[string]bool
	isWeir  map[string]bool // by group
	err     error           // why the index may be incomplete
}

// readGroups describes all groups of the cluster.
func readGroups(ctx context.Context, admin *kadm.Client) *groupIndex {
	x := &groupIndex{byTopic: map[string]map[string]bool{}, isWeir: map[string]bool{}}
	// Brokers silently omit the groups that a user may not describe. Only an ACL for all groups covers this name.
	if _, err := admin.DescribeGroups(ctx, "*"); isDenied(err) {
		x.err = errors.New("this user may not describe all groups; grant it Describe on the group *")
	}
	listed, err := admin.ListGroups(ctx)
	x.note(err)
	var withOffsets []string
	byType := map[string][]string{}
	for _, g := range listed.Sorted() {
		kind := strings.ToLower(g.GroupType)
		byType[kind] = append(byType[kind], g.Group)
		if kind != "share" {
			withOffsets = append(withOffsets, g.Group)
		}
	}
	x.addOffsets(ctx, admin, withOffsets)
	x.addClassicGroups(ctx, admin, slices.Concat(byType["classic"], byType[""])) // older brokers report no type
	x.addConsumerGroups(ctx, admin, byType["consumer"])
	x.addShareGroups(ctx, admin, byType["share"])
	return x
}

// note keeps the first error. A group that was deleted meanwhile reads nothing.
func (x *groupIndex) note(err error) {
	if x.err == nil && !errors.Is(err, kerr.GroupIDNotFound) {
		x.err = err
	}
}

func (x *groupIndex) add(group string, topics ...string) {
	for _, topic := range topics {
		if x.byTopic[topic] == nil {
			x.byTopic[topic] = map[string]bool{}
		}
		x.byTopic[topic][group] = true
	}
}

func (x *groupIndex) addOffsets(ctx context.Context, admin *kadm.Client, groups []string) {
	for name, response := range admin.FetchManyOffsets(ctx, groups...) {
		x.note(response.Err)
		response.Fetched.Each(func(o kadm.OffsetResponse) {
			if o.At < 0 {
				return
			}
			x.add(name, o.Topic)
			if _, err := checkpoint.DecodeMeta(o.Metadata); err == nil && o.Metadata != "" {
				x.isWeir[name] = true
			}
		})
	}
}

// addClassicGroups follows addOffsets, because the members of a group are more recent evidence than its offsets.
func (x *groupIndex) addClassicGroups(ctx context.Context, admin *kadm.Client, groups []string) {
	if len(groups) == 0 {
		return
	}
	described, err := admin.DescribeGroups(ctx, groups...)
	x.note(err)
	for name, g := range described {
		x.note(g.Err)
		x.add(name, g.JoinTopics()...)
		if len(g.Members) > 0 && g.Protocol != "" {
			x.isWeir[name] = g.Protocol == assignor.ProtocolName
		}
	}
}

func (x *groupIndex) addConsumerGroups(ctx context.Context, admin *kadm.Client, groups []string) {
	if len(groups) == 0 {
		return
	}
	described, err := admin.DescribeConsumerGroups(ctx, groups...)
	x.note(err)
	for name, g := range described {
		x.note(g.Err)
		x.add(name, g.SubscribedTopics()...)
		x.add(name, g.TargetPartitions().Topics()...) // a member may have subscribed to a pattern
	}
}

func (x *groupIndex) addShareGroups(ctx context.Context, admin *kadm.Client, groups []string) {
	if len(groups) == 0 {
		return
	}
	described, err := admin.DescribeShareGroups(ctx, groups...)
	x.note(err)
	for name, g := range described {
		x.note(g.Err)
		x.add(name, g.SubscribedTopics()...)
	}
	offsets, err := admin.DescribeShareGroupOffsets(ctx, groups...)
	x.note(err)
	for name, g := range offsets {
		x.note(g.Err)
		x.add(name, slices.Collect(maps.Keys(g.Offsets))...)
	}
}

// checkGroups returns the doubt of a record that another group would receive, or that no job would.
func (d *redrive) checkGroups(ctx context.Context, l *Letter) (doubt string) {
	topic, f := l.Destination(), l.Failure()
	if flow.IsRepartitionTopic(l.App, topic) || flow.IsDatabaseLog(l.App, topic) {
		return ""
	}
	if d.groups == nil {
		d.groups = readGroups(ctx, d.topic.admin)
	}
	readers := d.groups.byTopic[topic]
	// A Weir job drops the copy of another job's record, unless compaction will replace the original with it.
	isDroppable := l.App != "" && !d.topic.catalog.Known(topic).Keyed
	others := slices.DeleteFunc(slices.Sorted(maps.Keys(readers)), func(group string) bool {
		return group == l.App || (isDroppable && d.groups.isWeir[group])
	})
	effect := "would receive the record again"
	switch {
	case l.IsResult():
		effect = "would receive a record without key and value, with the computed result in a header"
	case f.Input != nil:
		effect += ", with the saved input of operator " + l.Operator + " in a header"
	}
	switch {
	case len(others) > 0:
		return fmt.Sprintf("goes to topic %s, whose other readers %s: group %s", topic, effect, strings.Join(others, ", group "))
	case d.groups.err != nil:
		return fmt.Sprintf("goes to topic %s, whose other readers %s, and cannot be listed: %v", topic, effect, d.groups.err)
	case l.App != "" && !readers[l.App] && !d.inputs[l.App].hasInventory():
		return fmt.Sprintf("may be lost, because application %s has no member or offset that reads topic %s; start it first", l.App, topic)
	}
	return ""
}
