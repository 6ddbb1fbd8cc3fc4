// Package pulsar copies messages between Kafka and Apache Pulsar. It is a module of its own, because Pulsar's client has many
// dependencies.
//
// [From] is a source for stream.Ingest, and copies exactly once. [To] is a target for Stream.Into, and sends at least once. Both use
// the admin API besides the binary protocol, and both require an existing topic. Payloads are bytes: Pulsar's schemas are not used. The
// documentation of package bridge describes the mapping of records.
//
// # Into Kafka
//
// The position in Kafka decides where the source resumes. Whenever the source opens, it resets its subscription to that position, which
// also disconnects a suspended instance. The subscription only makes Pulsar retain what has not been copied. Every 5 seconds, the source
// looks for added partitions, and for messages that something else has acknowledged.
//
// A message without the bridge's properties gets its key, or else its ordering key, and its event time, or else its publish time. A key
// that a Java producer has set as bytes stays in Base64. A null value is a tombstone. Delayed messages are copied at once, and those of
// aborted transactions never, unless Pulsar's Go client sent them: version 0.21 does not mark them, so every consumer receives them.
// The default event ID consists of the partition's name, the ledger, the entry and the batch index.
//
// The source holds up to 8 MiB of messages besides the batch that is being committed, and a message that is larger on its own. The
// client also holds up to 100 incomplete chunked messages per partition, and a goroutine for each chunked message, for 2 minutes.
//
// # Out of Kafka
//
// Each task has its own client, which closes after 30 seconds without use. It has up to 256 KiB in flight to each Pulsar partition, and
// reads the number of partitions once a minute. Once a topic's own maxMessageSize has rejected a batch, the target sends to one partition
// at a time, because the client does not say which batch it was. If the brokers' maxMessageSize is below 600 kB, instead of the default
// of 5 MiB, later messages can overtake a rejected batch. Of several headers with one name, only the last is sent.
package pulsar
