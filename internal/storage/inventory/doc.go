// Package inventory stores in Kafka the role and encoding of each internal topic of an application. Package releasecheck compares
// this inventory with a topology, so that an incompatible release never reads or writes a changelog.
//
// The inventory is a single record in a dedicated topic, and a savepoint has a copy. Log resolves concurrent updates. Savepoints, restores
// and deployments also coordinate with the running instances through this record; see Control.
package inventory
