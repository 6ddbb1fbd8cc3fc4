package stream

// Renamed declares that the operator now called to was deployed as from, so that it keeps its state. It applies to state stores,
// repartition topics and database sinks, and to a timer as "processor.timer", with the processor's current name in both arguments.
//
// Nothing is copied: internal topics, local state, dead letters and idempotency keys keep using the first name, and queries accept
// the new one. Versions with and without the rename can run side by side. The call must stay in the topology for as long as the
// operator exists. To rename it again, add another call.
func (top *Topology) Renamed(from, to string) { top.graph.Rename(from, to) }

// Dropped declares that stored data is no longer needed. Without it, an app does not start if it would abandon a state store that
// holds rows, a timer, or a field of stored values.
//
// Without fields, name is a state store that the topology no longer has. Its changelog is kept until you delete it.
//
// With fields, name is an operator whose values no longer have those fields. A field is given by its encoded name, as in "Note" or
// "Lines[].Price", after the state variable or join side if there is one: "total.Sum", "left.Note". The name of a state variable
// or timer alone drops all of it. A row loses the field when it is next written.
//
// The call can be removed once the version that has it has run.
func (top *Topology) Dropped(name string, fields ...string) { top.graph.Drop(name, fields) }
