package assignor

import (
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// Assigned returns the tasks in a member assignment from a DescribeGroups response.
func Assigned(assignment []byte) ([]Task, error) {
	d, err := parseShare(assignment)
	return d.tasks, err
}

// A Condition is what a worker tells the commands that describe its group. It does not affect assignment.
type Condition struct {
	Pause   string // the ID of the pause for which it has stopped processing
	Failure string // why its instance is not ready, if that needs attention
}

// ConditionOf returns a member's Condition as of its last join, or zero if its metadata cannot be read.
func ConditionOf(joined *kmsg.ConsumerMemberMetadata) Condition {
	member, _ := parseMember(joined.AppendTo(nil))
	return member.condition
}

// MemberInfo describes a worker, as decoded from a DescribeGroups response.
type MemberInfo struct {
	Instance string
	Address  string // interactive query address of the instance, or empty
	Tasks    []Task // active tasks of the worker
	Copies   []Task // tasks with a replica on the instance, which may still be catching up
}

// ParseMemberInfo decodes a group member's join metadata and assignment.
func ParseMemberInfo(joined *kmsg.ConsumerMemberMetadata, assigned *kmsg.ConsumerMemberAssignment) (MemberInfo, error) {
	member, err := parseMember(joined.AppendTo(nil))
	if err != nil {
		return MemberInfo{}, err
	}
	share, err := parseShare(assigned.AppendTo(nil))
	if err != nil {
		return MemberInfo{}, err
	}
	seen := MemberInfo{Instance: member.instance, Address: member.address, Tasks: share.tasks, Copies: share.copies}
	if member.copying != nil {
		seen.Copies = sortedTasks(slices.Concat(seen.Copies, member.copying.Ready))
	}
	return seen, nil
}
