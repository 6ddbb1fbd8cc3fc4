// Package state provides the typed, keyed, fault-tolerant state of processors.
//
// A processor (Stream.Process) declares state variables with the methods of stream.Operator. Each variable is scoped to
// the key of the current record:
//
//   - [Value]: a single value
//   - [List]: an append-only list
//   - [Map]: a map, with range scans through [MapRange]
//   - [Series]: a time series
//
// A [Global] is not scoped to a key: it reads a global table.
//
// Timers are declared in the same way, and have the type stream.Timer. [TTL] expires entries that have not been written for a given
// time:
//
//	type reminders struct {
//		open *state.Map[string, Order]
//		due  *stream.Timer
//	}
//
//	func newReminders(op *stream.Operator) *reminders {
//		r := &reminders{open: op.Map[string, Order]("open", state.TTL(30*24*time.Hour))}
//		r.due = op.Timer("due", r.remind)
//		return r
//	}
//
// Built-in stateful operators (Count, Aggregate, windows, joins, tables) manage their own stores. Tables and aggregates without
// windows accept a [TTL] too. All state survives crashes and moves between instances with its partition.
package state
