// Package planhooks lets Weir's own modules make declarations that stream.Topology does not export. Package stream sets the functions,
// whose first argument is a *stream.Topology.
package planhooks

var (
	// CoalesceChanges declares that the readers of the Changes of an aggregation need neither each intermediate row nor their order, so its
	// repartition can combine.
	CoalesceChanges func(topology any, aggregation string)

	// NeverFails declares that an exact aggregation can neither fail to add nor to merge, so it can combine under any error policy.
	NeverFails func(topology any, aggregation string)

	// SingleWriter declares that a ToTable receives all records of a key from one task, and that the last of them is the same for any order
	// of that task's input. The table then makes no task ordered.
	SingleWriter func(topology any, table string)

	// MergeValues declares that the Combine directly before the repartition of a processor emits partial aggregates, one per accumulator,
	// which only a processor with the same name and signature understands. If the repartition cannot combine, every value passes.
	MergeValues func(topology any, processor string)

	// Guard declares that a processor only forwards or drops each record, has no timers or TTLs, never reads the watermark, and forwards
	// a key's last accepted record again if that is repeated. Like LatestVersion, it then neither holds back the watermark of a lookup
	// nor hides a table from redrives and backfills. Missing a record must never make it drop another, because it can be added to a
	// deployed table in a rolling upgrade.
	Guard func(topology any, processor string)

	// Upserts declares that the operators which add creates turn a topic into the upserts of a table, and that the last record of each
	// Kafka key gives the same rows as all of them. A backfill may then read a compacted topic through them, although they change keys.
	Upserts func(topology any, add func())

	// KeepUnchanged makes the stream.Changes that was added last emit the updates that leave a value as it was, too.
	KeepUnchanged func(topology any)

	// Untimed declares that no operator downstream of a repartition topic judges its records by event time. The watermark of its reader
	// then ignores it, unless that has no other input.
	Untimed func(topology any, repartition string)

	// InitialRecord declares a record that an aggregation or processor receives before any input, if the task that owns the key starts
	// without a row in that store. The record must leave a row that is never deleted. The value must have the type of the store's input.
	InitialRecord func(topology any, store, key string, value any)

	// KeepGeneratedNames numbers the operators that follow as if so many earlier ones did not exist. It is for operators that a version of
	// Weir inserts into deployed topologies, whose metrics have the generated names as labels.
	KeepGeneratedNames func(topology any, inserted int)

	// FollowsClock declares that the wall-clock timers of a processor only bring its output up to date, however late they fire. A backfill
	// can then fill it. The timers wait during the side run, and fire in the new release.
	FollowsClock func(topology any, processor string)

	// ForceCombining is for tests. Each buffer calls mode whenever it is empty, possibly on several goroutines at once.
	ForceCombining func(topology any, mode func() Combining)
)

// Combining says how a buffer treats records.
type Combining uint8

// The modes of combining.
const (
	Buffered Combining = iota // it folds the records of each key until the commit
	Single                    // it folds and emits each record on its own
	Off                       // it forwards records unchanged, or else works like Single
)
