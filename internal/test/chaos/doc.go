// Command chaos runs a job in child processes against a real broker, and for a while kills, pauses, rescales and
// robs them, and kills and pauses the broker. Then it heals everything, lets one instance finish, and compares outputs,
// changelogs, local state and committed offsets with what the input says they must be.
//
//	go run ./internal/test/chaos -job smoke -seconds 300 -seed 7
//
// With -nodes 3 there is a cluster: one broker at a time is killed, stopped, paused or cut off from others, or instances are
// from it, and leaders and coordinators move. All replicas are in sync again before the next is hurt, so that nothing that was
// acknowledged may be lost.
//
// Each job is a package with its topology, its input and its oracle: views (a table, windows and sessions), smoke (a dozen
// operators with answers in closed form, asynchronous calls, timers), slow (the same with a function that takes 1 to 50 ms a
// record), relational (joins of tables that two ways must agree on) and wallets (map aggregates on sparse input).
//
// Standard output is JSON lines: one for each fault, the last one of a job its summary; several jobs end with a total. The
// exit status is 0 only if nothing was wrong and the faults bit: enough kills fell into an open transaction, into a restore
// and into a rebalance.
package main
