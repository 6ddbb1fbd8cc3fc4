// Package repartition implements the protocol of repartition topics, by which a reader can restore the order of its writers' records.
//
// Every record has an order time: the highest event time that its writer had read when it sent the record, without the times that it found
// to be wrong. The writer puts that in a Stamp, and reports in progress records how far it has come. The reader sorts its partition into
// Lanes, one per writer, takes the lowest Rank first, and commits a Position.
//
// Writers holds what the reader knows about each writer, also if the topic is not ordered and its records have no stamps.
// docs/internals/repartition-protocol.md has the invariants.
package repartition

// Format is the version of the protocol, and the first byte of a ProgressRecord.
const Format = 2

// maxWriters keeps a corrupt writer number from exhausting the memory.
const maxWriters = 1 << 17
