package lower

import (
	"github.com/weirstream/weir/internal/dataflow/graph"
	"github.com/weirstream/weir/internal/debezium"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/streamsql/internal/format"
	"github.com/weirstream/weir/streamsql/internal/operator"
	"github.com/weirstream/weir/streamsql/internal/plan"
)

// readRekeyed returns the newest records of each decoded key, in the task of that key.
func (j *Job) readRekeyed(t *plan.Table) (s changes) {
	reader := j.reader(t)
	upserts := operator.Upserts{Reader: reader}
	topic := stream.NewTopic(t.Topic, format.Keys(t), reader.Values.Serde(reader.DecodeEvent))
	if t.HasTimeInValue() {
		topic = topic.Timestamps(upserts.EventTime)
	}
	byKey, newest := t.Owner.Name+"-by-key", t.Owner.Name+"-newest"
	partitions, signature := 0, t.Signature
	if j.serial { // see inOneTask; with another topic, a backfill can change the number of tasks
		byKey, partitions, signature = t.Owner.Name+"-serial", 1, signature+"; serial"
	}
	graph.Of(j.top).DeclareUpserts(func() {
		s = j.top.Stream(topic, stream.Watermarks(strategyOf(t)), stream.OnError(policyOf(t.Owner))).
			Process(t.Owner.Name+"-upserts", func(*stream.Operator) operator.Upserts { return upserts }).
			SelectKeyRecord(func(r stream.Record[*format.Key, change]) string { return r.Key.ID }).
			Repartition(byKey, stream.Partitions(partitions))
		s = debezium.Newest(j.top, s, newest)
	})
	if j.serial && t.TimeColumn < 0 {
		graph.Of(j.top).DeclareUntimed(byKey)
	}
	j.declareName(t.Info(), byKey, signature)
	j.declareStore(t.Info(), newest, signature)
	return s
}
