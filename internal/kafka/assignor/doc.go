// Package assignor assigns tasks to the workers of an application. It implements a sticky, cooperative
// kgo.GroupBalancer on Kafka's classic group protocol.
//
// # Terms
//
// A task is one sub-topology on one partition number; its partitions are always assigned together. Each worker is a
// group member. The members of one process form an instance and share local state. A claim is a task that a member
// reports as owned when it joins. A plan is the assignment that the group leader computes from all claims, once per
// generation.
//
// # Moving a task takes two generations
//
// A task is never assigned while another member may still be running it. The first plan withholds the task from all
// members, so the owner revokes its partitions and rejoins. The next plan finds the task unowned and assigns it.
//
// # Valid claims
//
// Kafka fences commits by member and generation, not by partition ownership. If a member missed a generation, another
// member may have run its tasks and committed in the meantime. Each member therefore sends the latest generation up to
// which it has missed none, and the plan for generation g accepts only claims from g-1.
//
//   - One valid claim: the claimant keeps the task, unless balancing moves it.
//   - Several valid claims: the task is withheld until all claimants have revoked it, to rule out two owners.
//   - Only stale claims: the task is withheld for one generation. If it were handed straight back, the client
//     would see no revocation and keep fetching from a stale position. The next owner starts at the committed offset.
//   - A valid and a stale claim: the valid claimant keeps the task and the other loses it.
//
// The same rule determines whether a worker may commit; see Ownership.MayCommit.
//
// # One topology at a time
//
// Members send a fingerprint of their topology. A running group keeps the topology of the members that own tasks, and a
// new group adopts its leader's. Members with a different topology get no tasks, and ParseSyncAssignment returns a
// *TopologyError. A rolling upgrade that changes the topology thus fails in the new instances and leaves the old ones
// running. A leader with the wrong topology lets the other members keep their tasks and rejects itself.
//
// # Rebalances in the worker
//
// A worker allows a rebalance only between transactions. It pauses new partitions in OnPartitionsAssigned, before any seek, so that
// nothing is processed until their task is open.
//
// Members are static, with the ID instance.worker, and stay in the group when they shut down. A restarted instance therefore gets its
// tasks back at once. A client that does want to leave must first stop group management, or its next heartbeat joins again.
//
// Package standby explains how a task moves with its state.
package assignor
