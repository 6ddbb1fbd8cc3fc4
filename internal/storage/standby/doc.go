// Package standby replicates the state of tasks that run on other instances: standby replicas for failover, and warm-up
// replicas for tasks that are about to move here.
//
// # Moving a task
//
// If the target instance of a task lacks its state, the task stays where it is while the target builds a warm-up replica from the
// committed changelog. Once the replica has caught up, the target triggers a rebalance, and the task moves. A ready replica waits a
// while for others, so that they share one rebalance. Kafka Streams probes with periodic rebalances instead. That is not needed here,
// because a rebalance pauses only the tasks that move, for milliseconds.
//
// A standby replica is permanent. After a failure, a task goes to its standby even if that unbalances the group for a while.
//
// Members report their replicas in optional sections of the group metadata. A task moves without a warm-up to and from a version of
// Weir that skips those sections.
//
// # Expiry
//
// Suppose that the active task has closed the windows that end by 10:00. It writes no tombstones for them, but commits 10:00 as the
// store's frontier. A replica reads the committed frontiers every few seconds. Once it has replayed the changelog up to that commit, it
// deletes the same windows. It stays ready meanwhile, and does not depend on the purging of the changelog. replica_cleanup.go says why
// a takeover never needs those rows.
//
// When a replayed record replaces or deletes a timer or a row with a TTL, the row's entry in the time index is deleted too. That costs
// one lookup.
//
// # Outer joins
//
// A replica keeps the fetched records of an outer join in memory for as long as the active task delays its writes, unless they take
// more memory than one fetch; see changelog.Follower.JoinDelay. Its position stays before those records, so a crash loses none. They
// count as received for its lag, and are written before a takeover.
package standby
