// Package joinfiles stores the rows of stream-stream joins in append-only files.
//
// A Log holds one input of one partition. Its rows are appended to segments, and a segment is deleted when all its rows have expired. The
// newest rows are indexed in memory, and the others by sorted runs in index files. A manifest, which the caller stores, lists the valid
// part of each file. Bytes that a manifest covers are never changed, so any manifest whose files were synced is a consistent state.
//
// A row key is a prefix, an 8-byte timestamp and a 4-byte sequence number. The last row with a key replaces the earlier ones, and an empty
// value deletes them.
//
// # Why not Pebble
//
// The rows of a join expire in about the order in which they arrived. Pebble would sort, compact and delete each of them singly.
// Storing whole pages of rows as Pebble values avoids that, but each match would still pass through Pebble's levels and decompress a
// block. That takes about twice the CPU time of these files.
//
// # Parts of a log
//
//   - A segment (.rows) has committed rows in arrival order, each with a checksum.
//   - The tail indexes the newest rows, in memory.
//   - A run (.index) indexes older rows with 32 bytes each, sorted by the hash of the key and by time. It has Bloom filters.
//   - The clusters (.cache) are copies of the rows of keys with many matches.
//   - The manifest lists the files, their valid lengths and time ranges, and the progress of merges. The caller keeps it in Pebble.
//
// A match costs one read if the tail has it, and otherwise two. A miss usually costs none. Reads rely on the page cache of the
// operating system. The filters and page boundaries of the runs take about 2.5 bytes of memory per row. They and the tail count as
// cache, and are evicted last; a lookup then costs two reads per run.
//
// Rows are never moved. One row far in the future therefore keeps its whole segment, just as it keeps the changelog from being purged.
//
// # Recovery
//
// The caller writes the manifests in the same Pebble batch as the changelog position, and syncs all written files before Pebble flushes
// that batch. A durable position therefore never precedes its rows, and a torn write lies beyond what the manifest covers. A file that
// has left the manifest is deleted after the next checkpoint, or at startup.
package joinfiles
