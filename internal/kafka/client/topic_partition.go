package client

import (
	"cmp"
	"fmt"
)

// TopicPartition identifies a partition.
type TopicPartition struct {
	Topic     string
	Partition int32
}

// Partition returns the partition of a topic with the given number.
func Partition(topic string, number int32) TopicPartition { return TopicPartition{topic, number} }

func (p TopicPartition) String() string {
	return fmt.Sprintf("topic %s, partition %d", p.Topic, p.Partition)
}

// Compare orders partitions by topic, then by number.
func (p TopicPartition) Compare(q TopicPartition) int {
	return cmp.Or(cmp.Compare(p.Topic, q.Topic), cmp.Compare(p.Partition, q.Partition))
}

func byTopic(partitions []TopicPartition) map[string][]int32 {
	numbers := map[string][]int32{}
	for _, p := range partitions {
		numbers[p.Topic] = append(numbers[p.Topic], p.Partition)
	}
	return numbers
}
