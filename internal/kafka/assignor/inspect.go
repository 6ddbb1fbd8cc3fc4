package assignor

import (
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// Assigned reads what the leader has given to a member, from the assignment that
// brokers show of it, for tools that look at a group from outside.
func Assigned(assignment []byte) ([]Task, error) {
	d, err := parseShare(assignment)
	return d.tasks, err
}

// A Seen member is what brokers show of a worker.
type Seen struct {
	Instance string
	Address  string // where the instance answers questions about its state; empty if it answers none
	Tasks    []Task // that the worker runs
	Copies   []Task // whose state the instance copies; it may not have all of it yet
}

// Look reads what a member has said of itself when it joined, and what the leader
// has given to it.
func Look(joined *kmsg.ConsumerMemberMetadata, assigned *kmsg.ConsumerMemberAssignment) (Seen, error) {
	member, err := parseMember(joined.AppendTo(nil))
	if err != nil {
		return Seen{}, err
	}
	share, err := parseShare(assigned.AppendTo(nil))
	if err != nil {
		return Seen{}, err
	}
	seen := Seen{Instance: member.instance, Address: member.address, Tasks: share.tasks, Copies: share.copies}
	if member.copying != nil {
		seen.Copies = sortedTasks(slices.Concat(seen.Copies, member.copying.Ready))
	}
	return seen, nil
}
