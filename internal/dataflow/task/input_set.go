package task

import (
	"github.com/weirstream/weir/internal/data/eventtime"
	"github.com/weirstream/weir/internal/dataflow/graph"
)

// An inputSet is the inputs of a task. Each list is in the order of Inputs.
type inputSet struct {
	inputs       []*Input
	sources      []*sourceInput
	repartitions []*repartitionInput
}

// Inputs lists the topic partitions that a task reads, in order.
func Inputs(p *graph.Plan, id ID, partitions func(topic string) int32) []*Input {
	var list []*Input
	for _, n := range p.Subs[id.Sub].Sources {
		if topic := p.TopicOf(n); id.Partition < partitions(topic) {
			in := &Input{Topic: topic, Partition: id.Partition, Internal: n.Kind == graph.RepartitionSource, node: n.ID, limit: NoLimit}
			in.index, in.untimedTombstones = len(list), p.HasUntimedTombstones(n)
			list = append(list, in)
		}
	}
	return list
}

// InputList returns the inputs, in order.
func (s *inputSet) InputList() []*Input { return s.inputs }

// Queued returns the number of fetched records that await processing, apart from those in lanes.
func (s *inputSet) Queued() (n int) {
	for _, in := range s.inputs {
		n += in.Queued()
	}
	return n
}

// Unprocessed returns the number of records in the task's queues and lanes.
func (s *inputSet) Unprocessed() (n int) {
	for _, in := range s.inputs {
		n += in.kind.unprocessed()
	}
	return n
}

// Read returns the number of records processed since TakeRead was last called on each input.
func (s *inputSet) Read() (n int64) {
	for _, in := range s.inputs {
		n += in.read
	}
	return n
}

// EndOffsets returns the latest known end offset of each input.
func (s *inputSet) EndOffsets() []int64 {
	ends := make([]int64, len(s.inputs))
	for i, in := range s.inputs {
		ends[i] = in.end
	}
	return ends
}

// positions returns the next offset of each input.
func (s *inputSet) positions() []int64 {
	at := make([]int64, len(s.inputs))
	for i, in := range s.inputs {
		at[i] = in.Position()
	}
	return at
}

// Input returns the input of a topic, nil if the task does not read it.
func (s *inputSet) Input(topic string) *Input { return findTopic(s.inputs, topic) }

// findTopic returns the input of a topic, or nil.
func findTopic[I interface{ reads(string) bool }](inputs []I, topic string) (none I) {
	for _, in := range inputs {
		if in.reads(topic) {
			return in
		}
	}
	return none
}

func (in *Input) reads(topic string) bool { return in.Topic == topic }

// consumed returns a number that grows whenever a record leaves a queue or a lane.
func (s *inputSet) consumed() (n int64) {
	for _, in := range s.inputs {
		n += in.next
	}
	for _, in := range s.repartitions {
		n += in.fromLanes
	}
	return n
}

// EmptyInputs returns the fully consumed inputs that have no watermark yet and no idle timeout. They block the task's
// watermark until a record arrives.
func (s *inputSet) EmptyInputs() (list []*Input) {
	for _, in := range s.sources {
		if in.stallsWatermark() && in.Watermark() == eventtime.None {
			list = append(list, in.Input)
		}
	}
	return list
}

// StalledInputs returns the fully consumed inputs that have no idle timeout and a watermark below ms. They stall the
// task's watermark until another record arrives.
func (s *inputSet) StalledInputs(ms int64) (list []*Input) {
	for _, in := range s.sources {
		if w := in.Watermark(); in.stallsWatermark() && in.Queued() == 0 && w != eventtime.None && w < ms {
			list = append(list, in.Input)
		}
	}
	return list
}
