// Package rabbitmq moves messages between RabbitMQ and Kafka over AMQP 0-9-1, at least once in both directions.
//
// [From] is a source for stream.Ingest, and [To] is a target for Stream.Into. Both take a [Dialer] instead of a connection, and
// reconnect after a failure. Neither declares queues, exchanges or bindings.
package rabbitmq
