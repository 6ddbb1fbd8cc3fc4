package state

import "github.com/weirstream/weir/internal/store"

// A Value is a single value of type T scoped to the current key. Declare it with stream.Operator.Value.
//
// Its methods return no errors: if a read fails, the task stops after the current call and nothing from that call is
// committed. Get and Set copy the value, so a change takes effect only through Set. Use it only from Process and timer
// callbacks, on their goroutine.
type Value[T any] store.Value[T]

// Get returns a copy of the value stored for the record key being processed, and whether there is one.
func (v *Value[T]) Get() (t T, ok bool) { return (*store.Value[T])(v).Get() }

// Set stores a copy of t for the record key being processed, replacing any previous value.
func (v *Value[T]) Set(t T) { (*store.Value[T])(v).Set(t) }

// Clear deletes the value stored for the record key being processed.
func (v *Value[T]) Clear() { (*store.Value[T])(v).Clear() }
