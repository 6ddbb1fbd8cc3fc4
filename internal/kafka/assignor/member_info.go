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

// ObservedPause returns what Config.Pause returned when a member last joined, or "" if its metadata cannot be read.
func ObservedPause(joined *kmsg.ConsumerMemberMetadata) string {
	member, _ := parseMember(joined.AppendTo(nil))
	return member.pause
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
