// Package sqs moves messages between Amazon SQS and Kafka, at least once in both directions.
//
// [From] is a source for stream.Ingest, and [To] is a target for Stream.Into. Both work with standard and FIFO queues. The caller
// supplies the client, and so chooses the region, the credentials and the endpoint.
//
// The package is tested against moto, an emulator, and not against AWS.
package sqs
