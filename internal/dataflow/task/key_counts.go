package task

// A countingStore is an operator with processor state; see store.Pieces.EachCount.
type countingStore interface {
	EachCount(f func(variable string, keys int64))
}

// EachKeyCount calls f for each state variable that a processor exports as a gauge.
func (s *operatorSet) EachKeyCount(f func(operator, variable string, keys int64)) {
	for _, o := range s.ops {
		if store, ok := o.Stateful.(countingStore); ok {
			store.EachCount(func(variable string, keys int64) { f(o.node.Declared(), variable, keys) })
		}
	}
}
