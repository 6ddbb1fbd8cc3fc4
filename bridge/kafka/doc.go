// Package kafka copies records between the job's Kafka cluster and another one, which has its own brokers, TLS and SASL settings.
//
// [From] is a source for stream.Ingest, and copies exactly once. [To] is a target for Stream.Into, and writes at least once. Keys,
// values, headers and timestamps carry over; offsets do not. Neither creates a topic.
//
// # Into the job's cluster
//
// The source reads committed records, without a consumer group. Its position holds the topic's ID, and the offset and leader epoch of
// each partition. It looks for added partitions every 5 seconds, and reads them from their start. It holds at most two fetch responses
// per broker, of 2 MiB each, and about 8 MiB after decompression.
//
// Compaction is not a gap. If the source is stopped for longer than the topic's delete.retention.ms, it can miss tombstones without
// noticing. Brokers without topic IDs or leader epochs reveal a recreated or truncated topic only while it ends before the position.
//
// # Out of the job's cluster
//
// Each record gains the header weir-message-id, which is the same in all its copies, and event-id if it has none. The headers weir-key,
// weir-timestamp and weir-tombstone are removed. An empty key is written as null. A record whose time is not between 1970 and 2262
// follows the error policy. Without DescribeConfigs, the target assumes that the topic accepts batches of 1 MB.
package kafka
