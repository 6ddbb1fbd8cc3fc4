package kafkatest

import (
	"bytes"
	"context"
	"fmt"
	"hash/crc32"
	"io"
	"testing"
	"time"

	"github.com/klauspost/compress/s2"
	"github.com/klauspost/compress/zstd"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// ZstdBatch returns a record batch of count records with the same value, and their numbers as keys. Like that of a Java producer, it does
// not state its decompressed size, and may be far larger than max.message.bytes once it is decompressed.
func ZstdBatch(t testing.TB, count int, value []byte, opts ...zstd.EOption) []byte {
	t.Helper()
	return ZstdBatchFrom(t, 0, count, value, opts...)
}

// ZstdBatchFrom is ZstdBatch with keys that begin at firstKey.
func ZstdBatchFrom(t testing.TB, firstKey, count int, value []byte, opts ...zstd.EOption) []byte {
	t.Helper()
	var compressed bytes.Buffer
	w, err := zstd.NewWriter(&compressed, append(opts, zstd.WithEncoderConcurrency(1), zstd.WithEncoderLevel(zstd.SpeedFastest))...)
	require.NoError(t, err)
	writeRecords(w, firstKey, count, value)
	require.NoError(t, w.Close())
	return encodeBatch(kgo.CodecZstd, count, compressed.Bytes())
}

// SnappyBatch is like ZstdBatch. Unlike zstd, Snappy can be decoded in simulated time.
func SnappyBatch(count int, value []byte) []byte {
	var records bytes.Buffer
	writeRecords(&records, 0, count, value)
	return encodeBatch(kgo.CodecSnappy, count, s2.EncodeSnappy(nil, records.Bytes()))
}

func writeRecords(w io.Writer, firstKey, count int, value []byte) {
	var encoded []byte
	for i := range count {
		r := kmsg.Record{OffsetDelta: int32(i), Key: fmt.Append(nil, firstKey+i), Value: value}
		encoded = r.AppendTo(encoded[:0])
		r.Length = int32(len(encoded) - 1) // without the length itself, which was 0
		encoded = r.AppendTo(encoded[:0])
		_, _ = w.Write(encoded) // a buffer cannot fail, and a compressor reports errors on Close
	}
}

func encodeBatch(codec kgo.CompressionCodecType, count int, records []byte) []byte {
	now := time.Now().UnixMilli()
	batch := kmsg.RecordBatch{
		PartitionLeaderEpoch: -1, Magic: 2, Attributes: int16(codec), LastOffsetDelta: int32(count - 1), FirstTimestamp: now,
		MaxTimestamp: now, ProducerID: -1, ProducerEpoch: -1, FirstSequence: -1, NumRecords: int32(count), Records: records,
	}
	const afterLength, afterCRC = 12, 21
	raw := batch.AppendTo(nil)
	batch.Length, batch.CRC = int32(len(raw)-afterLength), int32(crc32.Checksum(raw[afterCRC:], crc32.MakeTable(crc32.Castagnoli)))
	return batch.AppendTo(nil)
}

// ProduceBatch appends an encoded record batch to a partition.
func ProduceBatch(t testing.TB, cl *kgo.Client, topic string, partition int32, batch []byte) {
	t.Helper()
	topics, err := kadm.NewClient(cl).ListTopics(context.Background(), topic)
	require.NoError(t, err)
	request := kmsg.NewPtrProduceRequest()
	request.Topics = []kmsg.ProduceRequestTopic{{
		Topic: topic, TopicID: topics[topic].ID, Partitions: []kmsg.ProduceRequestTopicPartition{{Partition: partition, Records: batch}},
	}}
	response, err := request.RequestWith(context.Background(), cl.Broker(int(topics[topic].Partitions[partition].Leader)))
	require.NoError(t, err)
	require.NoError(t, kerr.ErrorForCode(response.Topics[0].Partitions[0].ErrorCode))
}
