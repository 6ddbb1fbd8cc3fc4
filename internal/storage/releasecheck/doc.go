// Package releasecheck decides whether a release of a job may use the stored state, and how it must be deployed.
//
// Compare decides that from the topology, the inventory and some Facts. topics.Manager gathers the facts from Kafka for plans,
// deployments, the doctor and startup, and Savepoint.Facts gathers them from a savepoint.
//
// A release may roll only if the deployed one would still pass the comparison afterwards. The consumer group does not compare the
// fields of stored types, so a release that changes them waits for the old members to leave. It then lists their releases as outdated,
// which stops an old instance that was paused or still starting.
//
// A refusal is a list of remedy.Problem values, each with a cause and alternative remedies. Further checks complete or withdraw a
// remedy, so that following it does not lead to the next refusal:
//
//   - A plan runs the checks of each backfill that it proposes for Go code, and adds the options that they ask for.
//   - A plan compares variants of the refused topology: without its backfills, and with each new Go store in the place of an abandoned
//     one of the same kind. Their problems are printed below the remedy; see changeplan.CheckVariants.
//   - A refused rollback offers a setting only if a dry run accepts it.
//
// The start of a store's inventory.Coverage comes from the offsets of all source partitions, read when the deployed release has stopped.
// A task behind a new repartition topic has no watermark of its own that could tell it.
//
// Where the inventory leaves something unknown, a release is refused only on evidence of a change, because it may be the very one that has
// been running. A backfill, or a merge of partial aggregates, needs the recorded facts.
//
// Package resume reads the group's offsets once. The other checks read them again, because the order of the reads matters while
// instances start. The progress of the deployed release must be read before the list of topics. The offsets that explain the records of
// a changelog must be read after its end offsets.
package releasecheck
