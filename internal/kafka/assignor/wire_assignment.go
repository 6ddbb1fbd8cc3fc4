package assignor

import (
	"fmt"
	"math"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// verdict is the leader's decision to accept or reject a member.
type verdict int64

const (
	accepted      verdict = iota
	wrongTopology         // the group runs another topology
	unreadable            // the leader could not read the member's metadata
	verdictsEnd
)

// shareData is one member's SyncGroup assignment: the consumer protocol's partitions plus Weir's user data.
type shareData struct {
	verdict     verdict
	generation  int32  // of the plan
	fingerprint string // of the group's topology
	tasks       []Task
	release     []Task
	rejoin      bool
	partitions  map[string][]int32 // partitions of tasks
	copies      []Task
	awaited     []Task // the warm-up replicas among copies
	followUp    bool   // a follow-up rebalance is needed
	stores      string // of the group's topology; empty if unknown
	aliases     string // likewise
}

// Section tags in an assignment.
const (
	copiesTag   = 1 // all replicas, then the warm-up replicas
	followUpTag = 2 // no body
)

// sections returns the optional tagged fields.
func (d shareData) sections() (list []section) {
	if len(d.copies) > 0 {
		list = append(list, section{copiesTag, appendTasks(appendTasks(nil, d.copies), d.awaited)})
	}
	if d.followUp {
		list = append(list, section{followUpTag, nil})
	}
	if d.stores != "" {
		list = append(list, section{storesTag, []byte(d.stores)})
	}
	if d.aliases != "" {
		list = append(list, section{aliasesTag, []byte(d.aliases)})
	}
	return append(list, section{formatTag, []byte{highestFormat, highestFormat}})
}

func (d shareData) encode() []byte {
	b := appendNumber(encodeHeader(), int64(d.verdict))
	b = appendNumber(b, int64(d.generation))
	b = appendString(b, d.fingerprint)
	b = appendTasks(appendTasks(b, d.tasks), d.release)
	rejoin := int64(0)
	if d.rejoin {
		rejoin = 1
	}
	b = appendNumber(b, rejoin)
	b = appendSections(b, d.sections()...)

	assignment := kmsg.NewConsumerMemberAssignment()
	assignment.UserData = b
	for _, topic := range sortedTopics(d.partitions) {
		t := kmsg.NewConsumerMemberAssignmentTopic()
		t.Topic, t.Partitions = topic, d.partitions[topic]
		assignment.Topics = append(assignment.Topics, t)
	}
	return assignment.AppendTo(nil)
}

// parseShare decodes an assignment. It does not validate the tasks against a topology.
func parseShare(assignment []byte) (shareData, error) {
	var a kmsg.ConsumerMemberAssignment
	if err := a.ReadFrom(assignment); err != nil {
		return shareData{}, fmt.Errorf("assign: assignment is not in consumer protocol format: %w", err)
	}
	d := shareData{partitions: make(map[string][]int32, len(a.Topics))}
	for _, t := range a.Topics {
		d.partitions[t.Topic] = append(d.partitions[t.Topic], t.Partitions...)
	}
	r := newWireReader(a.UserData)
	d.verdict = verdict(r.number(int64(verdictsEnd - 1)))
	d.generation = int32(r.number(math.MaxInt32))
	d.fingerprint = r.text()
	d.tasks, d.release, d.rejoin = r.tasks(), r.tasks(), r.flag()
	sections := r.sections()
	if body, has := sections[copiesTag]; has {
		r.within(body, func(r *wireReader) { d.copies, d.awaited = r.tasks(), r.tasks() })
	}
	_, d.followUp = sections[followUpTag]
	d.stores, d.aliases = sections[storesTag], sections[aliasesTag]
	if err := r.Finish(); err != nil {
		return shareData{}, fmt.Errorf("assign: invalid user data in assignment: %w", err)
	}
	return d, nil
}
