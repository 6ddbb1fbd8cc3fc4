// Package task runs one sub-topology on one partition number. A task reads its input queues, pushes records through its
// operators, tracks its watermark, fires windows and timers, and takes part in commits. It starts no goroutines and sends no
// requests. Its worker supplies the records, and the clock that results may depend on; the task reads the system clock only
// to measure how busy it is.
//
// # Event time
//
// The difficulty is that a task must close windows without a further record, which depends on timing, while its results must
// not. Two kinds of watermark keep these apart:
//
//   - The carried watermark of a record is the watermark of its source partition just before it. It depends only on the
//     data, travels with the record, and decides whether the record is late and which rows it sees as expired.
//   - The task watermark is the minimum over the inputs. It depends on how far each has been read, and decides only when a
//     window closes, a timer fires or a row is deleted.
//
// Judging records by the task watermark, as Flink does, would be simpler. But a record would then be late or not depending on
// which partition was read first, and a replay could give other results than the original run.
//
// # Invariant
//
// No node has fired beyond the carried watermark of a record that can still reach it, unless that record's input was idle.
//
// A node has fired up to w if it has emitted and deleted everything that is due at w. If the invariant holds, each record
// finds the windows and rows that its carried watermark entitles it to, whatever the timing. Operators judge a record by the
// greater of the two watermarks, so a violation is no crash: it is a record that is wrongly late, or a row that is missing.
// Rules 3 to 7 exist to keep the invariant.
//
// # Rules
//
// 1. Order. Of the records at the heads of its inputs, a task processes the one with the earliest event time. A tie goes to a
// table that is looked up, and then to the first input. It waits for an input that is known to have more records, but for one at
// the end of its log only under OrderConfig.Wait. In format 2, an ordered repartition topic is one input per writer, whose records
// keep the order time that they had there. See inputOrder, and deadlineOrder for the place of windows and timers.
//
// 2. No event time. Transaction markers, watermark records, records that their source rejects, and tombstones in a topic with a
// timestamp extractor have no event time of their own. They do not move the watermark or restart the idle timeout. They go
// first, except that a tombstone waits until its Kafka timestamp or the next event time in its partition, whichever is earlier.
//
// 3. Firing. Whatever is due fires before the next record, upstream first (graph.Sub.FiresAfter). The fired watermark
// advances only afterwards, so the results of one window are on time for the next. A commit may interrupt firing. Each store
// therefore commits its own frontier, from which it resumes. Where it can change a result (graph.Sub.OrderedDeadlines), the task fires
// in steps, as if its watermark had stopped at each deadline; see deadlineSteps.
//
// 4. Delay. A window with a grace period, or a join, emits results that are up to a constant time behind its input. Every node
// downstream follows the task watermark at the sum of those delays (graph.Sub.Delays).
//
// 5. Held records. MapAsync queues watermarks in order with its records. MapDurable and Updates put a watermarkLimit on the
// nodes downstream, for as long as they hold a record.
//
// 6. Lookups. A table whose rows expire counts as downstream of each stream that looks it up, for rules 3 to 5. A table that is
// only looked up does not take part in the task watermark, because it sends no records that anything could wait for.
//
// 7. Repartition topics. After its data, and in the same transaction, a task reports how far each repartition sink has fired.
// The reader takes the minimum over the writers. A task that reads its own output through a feedback topic has one stage for
// each such topic, with a watermark that ignores the inputs of later stages; otherwise event time would wait for itself.
//
// 8. Idleness. A source partition is idle once it has had no event time for its timeout, and the broker has confirmed that
// nothing is left to read. A repartition topic is idle if all its writers are. The minimum ignores idle inputs. While all
// are idle, the watermark is the highest of theirs, and follows the wall clock under AdvanceWhenIdle. A task reports itself as
// idle only if event time will make it send nothing more without a further record, and a stage waits for the earlier ones by the
// same rule. A wall-clock timer does not count, since a periodic one would hold back the reader for good. When one input or
// writer wakes after all were idle, the others count again for a timeout (idle.Renewal).
//
// 9. End of input. A bounded run ends with an infinite watermark, once every input has one, idle or not. The task commits the
// time at which its last window closed instead, so that a later run can open new windows. For the same reason, a later run
// ignores the infinite watermarks that are left in repartition topics.
//
// # Example
//
// A source with Bounded(5s) feeds GroupBy, one-minute windows and Final. Partition 0 has had records up to 12:00:58, and the
// next one is from 12:01:07.
//
//  1. Task 0_0 attaches the carried watermark 12:00:53, writes the record to the repartition topic, and raises the partition's
//     watermark to 12:01:02. Nothing is due, so it has fired up to that too.
//  2. The commit appends a watermark record for 12:01:02 to every partition of that topic.
//  3. Task 1_2 reads the record. Its window ends at 12:02:00, after the carried watermark, so it is on time.
//  4. The task reads the watermark record. Task 0_1 last reported 12:00:40, so the minimum stays there.
//  5. Task 0_1 reports 12:01:10, or that it is idle. The watermark of 1_2 becomes 12:01:02, which passes the deadline 12:01:00.
//  6. Before it reads on, the task emits the first minute's results, with 12:00:59.999 as their time and carried watermark. Only
//     then does it count as having fired up to 12:01:02.
package task
