// Package operator has the code that runs for each row of a SQL job.
//
// # Retractions
//
// Every relation is a stream of [Change]s. Rows are identified by their values and counted. A row and its retraction have the same
// values, and therefore the same keys at every step: they take one path through the job, and the retraction never overtakes the row.
//
// A row that cannot be computed is absent. Expressions are deterministic, so its retraction fails in the same way and is absent too.
// Processors report such a failure as a Change of its own instead of failing the call, which would undo the retraction that came with it.
// Any other failure that could lose a change, such as a repartition record that is too large, stops the job.
//
// An update retracts one row and adds another, and the two can take different paths and arrive in either order. A view therefore counts the
// rows of each key with [Keys], unless its last operator makes all changes of a key in one task.
//
// # Borrowed rows
//
// Most rows are only read on their way to a filter, a combiner or a topic, and allocating one at each step would make the garbage
// collector a third of a job's cost. So these operators put their results into the [Buffers] of their task, and reuse those for the next
// record: the sources of JSON tables and of repartition topics, a [Projection], [Expand], and the [Matcher] of a lookup or an as-of join.
//
// A Change records whether its rows, or also their texts, are borrowed. [Change.DeepCopy] copies exactly that, and the engine calls it for
// every operator that package lower has not declared as a borrower. A borrower has these duties:
//
//   - It copies what it may keep beyond the call, and nothing else. [Top], [LocalTop], [LocalGroup] and [Aggregation.Summary] thus never
//     copy a row that they discard.
//   - A Change that it makes from borrowed values has at least the loan of its input.
//   - It gives owned values to an expression that keeps them, such as a Go function.
//
// Keys are never borrowed. A row that waits in an as-of join stays in the encoding of its repartition topic. It is parsed on arrival, so
// that the error policy handles a corrupt one, and again when it is joined.
//
// Tests set [OverwriteReleased], so a borrower that keeps too much fails them.
//
// # Reading a table
//
// [TableReader] makes a row in two steps. A record that fails in the second, which reads its key or other metadata, has already advanced
// the watermark.
//
// Records keep the original bytes of their text and integer keys. An integer key can have 4 or 8 bytes, which hash to different
// partitions. From the decoded number alone, a restore could not find the partition of a row.
//
// # OVER and now()
//
// For OVER, SortByTime releases the rows one millisecond at a time. [Over] sorts those of each millisecond by ORDER BY. It then updates
// each frame at a cost per row that does not depend on the frame's size.
//
// A condition on now() becomes a [ClockFilter]. It has a key and a wall-clock timer for each row, so that many rows which expire at once
// can be spread over several commits. The stored row says whether the filter has passed it on, so a retraction never depends on a clock. A
// backfill fires none of these timers, because their output would keep it from telling when it has finished.
//
// # Stored formats
//
// value.AppendRow defines the encoding of a row. The serdes of [UseSerdes] build on it:
//
//   - sql-change-1: a byte with bit 0 for an old row and bit 1 for a new one, and then those rows. With bit 2, a partial aggregate follows:
//     an accumulator, and then an entry for each value of a DISTINCT aggregate. An entry has two unsigned varints (the number of the
//     value's set, and a mask of the aggregate calls that count the value), and a row with the value.
//   - sql-accumulator-1: one row with the key values, the state of each aggregate, and the number of input rows.
//   - sql-rows-1: a signed varint, which is not zero if further rows are stored in a separate map. Then, for each row: its number of copies
//     and of join matches as signed varints, and the row.
//
// The rows of a group with DISTINCT can also have format 2, under the same names; see docs/reference/state-format.md.
//
// # Choices
//
//   - Keys are stored as text, with one form per value. The key of a group is then also the key of its view, which saves a repartition, and
//     tools can show it. Only the entries of sorted maps use a binary encoding.
//   - Distinct counts and top N per window are processors with a timer. A second windowed aggregate would cost another topic, and could not
//     update a window that is still open.
//   - Distinct counts of one expression share a set of values, whatever their FILTER, so that each value is stored once.
//   - An aggregate with ORDER BY, such as string_agg, keeps its sorted list in the accumulator. Partial results and sessions can then be
//     merged, and a result needs no scan of a store. With DISTINCT, or if rows can be removed, it also keeps a counted set of its values:
//     it discards a list that exceeds its size limit, and rebuilds it from the set once it fits again.
package operator
