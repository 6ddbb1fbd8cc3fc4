package assignor

import (
	"fmt"
	"maps"
	"math"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// memberData is a member's JoinGroup metadata. The owned partitions use the standard consumer protocol field, so that
// Kafka tools and leaders with a different topology can read them. Everything else is user data.
type memberData struct {
	instance    string
	fingerprint string
	generation  int32 // generation of the claims, or -1 if there are none
	attempt     int64 // incremented to force a rebalance when nothing else has changed
	owned       []Task
	warm        []WarmTask
	partitions  map[string][]int32 // partitions of the owned tasks
	copying     *ReplicaStatus     // nil if the instance cannot host replicas
	address     string             // interactive query address, or empty
	stores      string             // see storeList; empty if unknown
	aliases     string             // see Config.Aliases; empty likewise
	condition   Condition
}

// Section tags in member metadata.
const (
	copyingTag = 1 // replica status
	addressTag = 2 // interactive query address
	storesTag  = 3 // state stores; in an assignment, those of the group
	aliasesTag = 4 // field aliases; in an assignment, those of the group
	formatTag  = 5 // repartition format; in an assignment, that of the group and then that of the member
	pauseTag   = 6 // see Condition
	failureTag = 7
)

// highestFormat stands for repartition format 2 with record identities. This package never reads the section that holds it. But during a
// rolling upgrade, the group has members that do, and they would fall back to format 1 if any member or the leader omitted it.
const highestFormat = 3

// sections returns the optional tagged fields.
func (d memberData) sections() (list []section) {
	if d.copying != nil {
		b := appendString(nil, d.copying.Zone)
		b = appendNumber(b, int64(d.copying.Standbys))
		list = append(list, section{copyingTag, appendTasks(b, d.copying.Ready)})
	}
	if d.address != "" {
		list = append(list, section{addressTag, []byte(d.address)})
	}
	if d.stores != "" {
		list = append(list, section{storesTag, []byte(d.stores)})
	}
	if d.aliases != "" {
		list = append(list, section{aliasesTag, []byte(d.aliases)})
	}
	list = append(list, section{formatTag, []byte{highestFormat}})
	if d.condition.Pause != "" {
		list = append(list, section{pauseTag, []byte(d.condition.Pause)})
	}
	if d.condition.Failure != "" {
		list = append(list, section{failureTag, []byte(d.condition.Failure)})
	}
	return list
}

// encode returns the metadata for JoinGroup; topics are those the member subscribes to.
func (d memberData) encode(topics []string) []byte {
	b := appendString(appendString(encodeHeader(), d.instance), d.fingerprint)
	b = appendNumber(b, int64(d.generation)+1)
	b = appendNumber(b, d.attempt)
	b = appendTasks(b, d.owned)
	b = appendNumber(b, int64(len(d.warm)))
	for _, w := range d.warm {
		b = appendNumber(appendTask(b, w.Task), w.Position)
	}
	b = appendSections(b, d.sections()...)

	meta := kmsg.NewConsumerMemberMetadata()
	meta.Version = 3
	meta.Topics = topics
	meta.UserData = b
	meta.Generation = d.generation
	for _, topic := range sortedTopics(d.partitions) {
		owned := kmsg.NewConsumerMemberMetadataOwnedPartition()
		owned.Topic, owned.Partitions = topic, d.partitions[topic]
		meta.OwnedPartitions = append(meta.OwnedPartitions, owned)
	}
	return meta.AppendTo(nil)
}

// parseMember decodes JoinGroup metadata. If the user data is invalid, the result still contains the owned partitions.
func parseMember(metadata []byte) (memberData, error) {
	var meta kmsg.ConsumerMemberMetadata
	if err := meta.ReadFrom(metadata); err != nil {
		return memberData{}, fmt.Errorf("assign: member metadata is not in consumer protocol format: %w", err)
	}
	d := memberData{partitions: make(map[string][]int32, len(meta.OwnedPartitions))}
	for _, owned := range meta.OwnedPartitions {
		d.partitions[owned.Topic] = append(d.partitions[owned.Topic], owned.Partitions...)
	}
	r := newWireReader(meta.UserData)
	d.instance, d.fingerprint = r.text(), r.text()
	d.generation = int32(r.number(math.MaxInt32+1) - 1)
	d.attempt = r.number(math.MaxInt64)
	d.owned = r.tasks()
	last := Task{-1, -1}
	for range r.length(3) {
		last = r.task(last)
		d.warm = append(d.warm, WarmTask{last, r.number(math.MaxInt64)})
	}
	sections := r.sections()
	d.address, d.stores, d.aliases = sections[addressTag], sections[storesTag], sections[aliasesTag]
	d.condition = Condition{Pause: sections[pauseTag], Failure: sections[failureTag]}
	if body, has := sections[copyingTag]; has {
		d.copying = &ReplicaStatus{}
		r.within(body, func(r *wireReader) {
			d.copying.Zone, d.copying.Standbys, d.copying.Ready = r.text(), int(r.number(math.MaxInt32)), r.tasks()
		})
	}
	if err := r.Finish(); err != nil {
		return memberData{partitions: d.partitions}, fmt.Errorf("assign: invalid user data in member metadata: %w", err)
	}
	return d, nil
}

// sortedWarm sorts warm by task, keeps each task's highest position, and drops entries with negative values.
func sortedWarm(warm []WarmTask) []WarmTask {
	newest := make(map[Task]int64, len(warm))
	for _, w := range warm {
		if w.Position >= newest[w.Task] && w.Task.Sub >= 0 && w.Task.Partition >= 0 {
			newest[w.Task] = w.Position
		}
	}
	sorted := make([]WarmTask, 0, len(newest))
	for _, t := range slices.SortedFunc(maps.Keys(newest), compareTasks) {
		sorted = append(sorted, WarmTask{t, newest[t]})
	}
	return sorted
}
