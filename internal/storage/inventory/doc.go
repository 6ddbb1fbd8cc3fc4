// Package inventory stores in Kafka the role and encoding of each internal topic of an application. Every instance
// compares this inventory with its topology at startup, so that an incompatible version never reads or writes a
// changelog.
//
// The inventory is a single record in a dedicated topic. Log resolves concurrent updates.
package inventory
