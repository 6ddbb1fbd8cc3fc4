// Package bridge is the root of the module that connects Kafka to other message brokers. It has no API and no dependencies. Import
// the package of the broker that you use; each compiles only that broker's client library:
//
//   - [github.com/weirstream/weir/bridge/eventbridge] for Amazon EventBridge, out of Kafka only
//   - [github.com/weirstream/weir/bridge/kafka] for another Kafka cluster
//   - [github.com/weirstream/weir/bridge/nats] for NATS JetStream
//   - [github.com/weirstream/weir/bridge/rabbitmq] for RabbitMQ
//   - [github.com/weirstream/weir/bridge/sns] for Amazon SNS, out of Kafka only
//   - [github.com/weirstream/weir/bridge/sqs] for Amazon SQS
//
// The bridge to Apache Pulsar, github.com/weirstream/weir/bridge/pulsar, is a module of its own.
//
// In each package, From returns a source for stream.Ingest, which copies messages into Kafka. To returns a target for Stream.Into,
// which sends committed records out of Kafka. docs/integrations/bridges.md states the delivery guarantee of each direction, and how keys,
// headers, event IDs and timestamps are mapped.
//
// # Mapping
//
// Packages eventbridge and kafka describe their own mappings. A record that leaves through another bridge and returns through the same
// one keeps its key, value, timestamp and headers, except that:
//
//   - A missing or empty event-id is filled in with the message ID, and a null header value returns empty.
//   - The order of different header names is lost. Of several headers with one name, Pulsar, RabbitMQ and SQS carry only the last.
//   - A null key is sent as the key type's zero value, except to Pulsar. An empty key returns as null from NATS and Pulsar, and as the
//     routing key or message group from RabbitMQ and SQS.
//
// The header weir-tombstone is "true", and weir-timestamp is in Unix milliseconds. Without the latter, a record gets the broker's
// timestamp, or else the current time. An empty body is an empty value, not a tombstone. The three weir- headers are removed on the way
// into Kafka; one with an invalid value stays as an ordinary header. The names event-id, traceparent, tracestate and baggage are
// changed to lowercase. Where a broker accepts only text, a key or header value that is empty, binary or surrounded by spaces is sent
// as "weir-base64:" and its Base64 encoding.
//
// A message's ID is its place in the sink's log. A target's position needs no fencing, because a writer commits only what it has
// delivered. When a savepoint is restored, saved records that were not delivered are sent with their original IDs; on another cluster,
// all saved records are.
package bridge
