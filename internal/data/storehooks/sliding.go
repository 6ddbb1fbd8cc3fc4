package storehooks

// EvictSlidingValues lets a *state.Sliding[V] evict the values of a key's rows while the rows stay cached. It returns a
// SlidingValues[*state.Row[V], V], through which the caller must then access those values.
var EvictSlidingValues func(store any) any

// SlidingValues accesses the values of rows that may have been evicted.
type SlidingValues[R, V any] struct {
	// Read returns the value of a row. The caller must not change it.
	Read func(row R) (V, error)
	// Load makes the Value field of a row valid until the next eviction.
	Load func(row R) error
}
