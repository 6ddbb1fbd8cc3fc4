package flights

import "github.com/twmb/franz-go/pkg/kgo"

// Records encodes the flights in list as Kafka records for the job's input topic. partitions is the topic's partition count. The
// function key returns a flight's record key, whose hash selects the partition.
//
// Their Kafka timestamps are the time of the import. With the times of departure, Weir would take the planned time of a flight that left
// early for a wrong clock.
func (j Job) Records(list []Flight, partitions int32, key func(Flight) string) ([]*kgo.Record, error) {
	topic := j.Flights()
	place := kgo.StickyKeyPartitioner(nil).ForTopic(topic.Name)
	records := make([]*kgo.Record, len(list))
	for i, f := range list {
		k, err := topic.Key.Append(nil, key(f))
		if err != nil {
			return nil, err
		}
		v, err := topic.Value.Append(nil, f)
		if err != nil {
			return nil, err
		}
		r := &kgo.Record{Topic: topic.Name, Key: k, Value: v}
		r.Partition = int32(place.Partition(r, int(partitions)))
		records[i] = r
	}
	return records, nil
}
