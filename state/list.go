package state

import (
	"iter"

	"github.com/weirstream/weir/internal/store"
)

// A List is processor state that holds one append-only list per record key. Declare it with stream.Operator.List. Its
// methods access the list of the key being processed. With a [TTL], each element expires separately.
//
// Call its methods only from Process and timer callbacks. They return no errors: if a read fails, the task stops after
// the callback, and nothing from that callback is committed.
type List[T any] store.List[T]

// Append adds t to the end of the list of the record key being processed.
func (l *List[T]) Append(t T) { (*store.List[T])(l).Append(t) }

// All yields the elements in insertion order, from a snapshot taken when iteration starts.
func (l *List[T]) All() iter.Seq[T] { return (*store.List[T])(l).All() }

// Clear removes all elements from the list of the record key being processed.
func (l *List[T]) Clear() { (*store.List[T])(l).Clear() }
