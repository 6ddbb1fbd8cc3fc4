package faultmatrix

import (
	"hash/crc32"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/weirstream/weir/internal/kafka/txn"
	"github.com/weirstream/weir/internal/test/kit/kafkatest"
)

// Every transaction bumps the producer epoch, so a busy worker gets a new producer ID about once an hour.
const (
	epochsLeft = 20 // when the scenario begins
	startEpoch = kafkatest.LastEpoch - epochsLeft
)

// raiseEpoch brings the producer epoch of an instance's worker close to its limit.
func (r *run) raiseEpoch(instance string) {
	id := txn.ID(r.name, instance+".0")
	r.must(kafkatest.RaiseEpoch(r.ctx, r.client, id, startEpoch, func(producerID int64) {
		if r.embedded != nil {
			r.produceAtEpoch(id, producerID, startEpoch)
		}
	}))
}

// produceAtEpoch is a shortcut for embedded brokers, which adopt the epoch of a batch. The next InitProducerID aborts the batch.
func (r *run) produceAtEpoch(id string, producerID int64, epoch int16) {
	const transactional, lengthEnd, crcEnd = 0x10, 12, 21
	var record kmsg.Record
	record.Length = int32(len(record.AppendTo(nil)) - 1)
	batch := kmsg.RecordBatch{
		Magic: 2, Attributes: transactional, ProducerID: producerID, ProducerEpoch: epoch, NumRecords: 1, Records: record.AppendTo(nil),
	}
	raw := batch.AppendTo(nil)
	batch.Length, batch.CRC = int32(len(raw)-lengthEnd), int32(crc32.Checksum(raw[crcEnd:], crc32.MakeTable(crc32.Castagnoli)))
	topic := r.topic("echo")
	req := kmsg.NewPtrProduceRequest()
	req.TransactionID, req.Acks = &id, -1
	req.Topics = []kmsg.ProduceRequestTopic{{
		Topic: topic, TopicID: r.embedded.TopicInfo(topic).TopicID,
		Partitions: []kmsg.ProduceRequestTopicPartition{{Records: batch.AppendTo(nil)}},
	}}
	resp, err := req.RequestWith(r.ctx, r.client.Broker(int(r.embedded.LeaderFor(topic, 0))))
	r.must(err)
	r.must(kerr.ErrorForCode(resp.Topics[0].Partitions[0].ErrorCode))
}
