// Package cdc copies changes from PostgreSQL to Kafka through logical replication. [Tables] captures ordinary tables, and
// [Outbox] publishes the events of package outbox. Both return a source for [stream.Ingest]:
//
//	source := cdc.Tables(dsn, "shop", "shop", func(table string) string { return "db." + table })
//	err := stream.Ingest(ctx, stream.Config{Brokers: brokers, ID: "shop-cdc"}, source)
//
// Each change is written to Kafka exactly once, and the changes of one key are in commit order. The server must be a primary of
// version 15 or later with wal_level=logical. See docs/integrations/cdc.md for the record format and the behavior on failure.
// [TablesWith] adds options, such as Debezium's format.
//
// # Records
//
// The key is the primary key, or the index of REPLICA IDENTITY USING INDEX. With REPLICA IDENTITY FULL, a table keeps its key for as long
// as a unique index has those columns. One column gives its value without quotes. Several give a JSON array in the key's column order,
// such as [42,"abc"]. Keys have the stored text, so 1.0 and 1.00 differ. Renaming a key column does not change the keys.
// After a change of its type, the topic is repaired: the table is copied again, and the keys that the copy has not written are deleted.
//
// # Publications
//
// Row filters and column lists apply to the snapshot too. PostgreSQL rejects updates of a table with REPLICA IDENTITY FULL if any
// publication has a column list for it, or if it has a virtual generated column. The source accepts such a table without FULL, and
// suspends it if a large value is omitted. Operations that the publish option excludes are not captured.
//
// The source checks the catalog every 5 s, or at ten times the duration of the check if that is longer. If a topic can lack rows or
// values, its table is copied again. If it can have keys that the table lacks, it is repaired; see [Options.AcceptDrift]. In detail:
//
//   - For a table that is published through its schema, its parent or FOR ALL TABLES, VACUUM FULL, CLUSTER and pg_repack resemble SET
//     UNLOGGED and SET LOGGED. Nothing follows if one of its first 1,000 rows is older than the previous check. Otherwise it is copied
//     again, and its topic repaired unless the catalog or those rows show a harmless rewrite.
//   - A table that gets another topic, as after a rename, is copied into it, and the old one may lack its last changes. If ATTACH or
//     DETACH PARTITION is the cause, the old topic gets the changes up to that statement. The log does not show it, so the source goes by
//     transaction IDs, and can misjudge the changes of its own transaction and of concurrent ones. If a detached partition stays
//     published, and is changed and dropped before the next check, the old topic gets those changes too, and is repaired.
//     They can replace rows that were moved to the default partition, so that is copied again.
//   - The source remembers the last 1,000 topics that were left without a table. One that gets a table again is repaired.
//   - A table that joins and leaves the publication before it is copied is not captured, and the source warns of that.
//
// Prefer the default of publish_via_partition_root = false. With true, the whole table is copied again when one partition needs that,
// or is attached and has rows.
//
// An enum label that is added, used and renamed between two checks goes unnoticed if it occurs only in arrays or composite values.
//
// For [Outbox], row-level security needs BYPASSRLS. If the user does not own weir_outbox, the error gives the statement with which the
// owner creates the publication.
//
// # Implementation
//
// Changes that commit before a row is copied are part of its snapshot record. An interrupted copy resumes after its last key. Copying
// again and replaying the log would repeat rows, and move keys back to older values. Tables are read from ordinary snapshots, which are
// aligned with the log by transaction IDs. The exact snapshot of a replication slot, which the outbox uses, would wait for each open
// transaction in the cluster, and the log would have to wait for the whole copy.
//
// The source reads at most 8 MiB ahead, and sends status updates while it waits for Kafka, so wal_sender_timeout does not end its
// connection. It decodes pgoutput itself, because pgconn's message API cannot send those while another goroutine reads, and
// jackc/pglogrepl has no tagged release. An idle publication retains no WAL, because the source commits and confirms the server's
// position every 5 s; a long write transaction does retain it. The metric weir_ingest_lag_bytes includes the WAL of other tables.
//
// An instance that takes over terminates its predecessor's connections. To a zombie, its successor's progress looks like a gap, so the
// source commits once more before it reports one: that commit fences it instead.
package cdc
