// Package lower adds the operators of a SQL plan to a topology, through Weir's public API and the declarations of graph.Graph.
//
// A SQL file is compiled in three stages. Package bind parses it and resolves its names, package plan chooses its operators, and this
// package turns those into calls of the Go DSL. The result is an ordinary topology with the usual kinds of store, so savepoints, rescaling
// and interactive queries need no code for SQL. Package operator has the code that runs for each row.
//
// # What deployed jobs depend on
//
// Deployed jobs depend on the stores and repartition topics that this package adds for a plan, and on their names. They also depend on the
// stateless operators in between. A dead letter identifies the failed operator by its operation and its position among equal ones, metrics
// have the generated names as labels, and the stamp of a self-join lists the operators and named functions of each side. The steps of a
// projection are therefore separate operators, although one could do them all.
//
// # Borrowed rows
//
// The engine copies a borrowed row for each operator that has not been declared with borrows or Job.lends, unless that is a sink which
// only encodes it. A missing declaration thus costs a copy, and never gives a wrong result. Package operator describes what a declared
// operator must do.
//
// # Combining
//
// Some operators send less than one record per input row. They either hold rows until the commit with Stream.Combine, or let the engine
// combine for them. Neither changes a name, a signature or a store. Per key, task and commit, a job sends:
//
//   - Downstream of a GROUP BY or top N whose results can change: the difference between its first and its last result.
//   - Upstream of a top N of append-only rows: only the rows that are in the top N among those of this commit.
//   - Upstream of a GROUP BY of append-only rows: one partial aggregate, with the values of its DISTINCT calls.
//
// Two kinds of row are always sent singly through a repartition topic: a row that is late for its window, and a row of over 16 KiB that
// goes to a processor, such as that of a top N.
//
// Aggregates can be combined under any error policy, because adding a row cannot fail. All sums are exact, even those of doubles, and only
// computing a result can fail.
//
// Rows can be combined only for a repartition topic whose readers need no order among their upstream tasks. SQL's processors and the tables
// of its views therefore declare that they need none. Sessions and as-of joins do need that order, so a GROUP BY upstream of them receives
// its rows uncombined.
//
// # Tables
//
// A table with a primary key can have several encodings of one key, if its records are Debezium change events or its keys use a schema
// registry. Such a table is repartitioned by its decoded key, and an operator then drops outdated changes. In a serial job, the same
// repartition also brings the table to the task of its views. A table without a primary key needs neither step, because nothing is stored
// under its keys.
//
// A lookup cannot use such a table, because one key can be in several partitions. Lookups read a global table, which applies its partitions
// in any order, and could keep the older row.
//
// # Source transactions
//
// With consistency = 'serial', all connected views run in one task, because consistency across tasks would need barriers throughout the
// engine. They must never show a part of a database transaction. But each PostgreSQL table has its own topic and task, so the changes of
// one transaction reach the task of the views at different times.
//
// The capture therefore adds the header weir.transaction to each change. It has the position of the database's commit and the topics that
// the transaction has changed, and it marks the last change in each topic. The task of the views begins a transaction only when it has
// fetched all of it, and does not commit before its end.
//
// Two other designs were rejected. Running the tasks of all tables on one worker would only make a split rare, since Kafka commits a
// transaction in one partition after the other. Reading the tables in the task of the views would move their stores, which would rule out
// a rolling upgrade of a deployed job.
//
// # Choices
//
//   - AS OF proctime() reads a global table. A stream-table join goes by event time, so on a backlog it would miss rows that were loaded
//     later.
//   - A table with a primary key is usually stored without a repartition, so that a backfill can read a compacted topic. Adding partitions
//     to that topic would reorder its keys even with a repartition.
//   - The rows of a table are always repartitioned upstream of a stateful operator, because SQL does not know how a topic is keyed, and the
//     topic may gain partitions. The results of a join or top N are repartitioned only if the key changes.
//   - Stores whose input can remove rows are declared as Derived, and a store's description does not list the views that read it. A new
//     view then follows the same backfill rules as an aggregate of a table in Go.
//   - A view of a top N has its own table, although the processor's store has the same rows. That store has other keys, and lacks the
//     view's columns and filters. Queries, the filling and correction of sinks, and Job.Table all read a table, and each would need a
//     second implementation. Deployed jobs would also need a migration. Without the table, Nexmark q18 would take at best 0.81 of its CPU
//     time, and q19 0.54. That is 6% of the mean of the queries with state.
package lower
