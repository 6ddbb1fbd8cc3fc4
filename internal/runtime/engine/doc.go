// Package engine runs one instance of an app: it prepares the topics and local state, runs the workers, and shuts them
// down.
//
// # Topics that change
//
// An instance stops within seconds if one of its topics is deleted or recreated, because its clients would go on using stale metadata.
// It also stops if a topic that a store reads gains partitions, because keys then reach tasks that lack their state. Offset metadata
// has the topic ID, which shows a recreation after a restart. It also has the original partition count, so that added partitions are
// read from their beginning.
//
// When any other source gains partitions, the workers abort, leave the group, and restart with more tasks. Task counts are part of the
// topology's fingerprint, so the group rejects these workers while a member with the old counts owns a task. They retry for a minute.
//
// When the topics that match a pattern change, the workers commit, leave the group, and restart with a new plan. The members agree on
// the list of topics through the inventory, and retry in the same way. Repartition topics keep their partition counts, and their
// readers ignore the watermarks of tasks that were removed.
package engine
