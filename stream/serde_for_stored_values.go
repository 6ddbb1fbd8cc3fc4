package stream

import "github.com/weirstream/weir/serde"

// valueSerdeOf returns the serde for values of type T in state stores and internal topics. Keys use serdeOf: their bytes decide
// identity and partitioning, so they carry no annotations.
func valueSerdeOf[T any](top *Topology) (serde.Serde[T], error) {
	s, err := serdeOf[T](top)
	if err != nil {
		return s, err
	}
	return serde.Lossless(s), nil
}

// Serde returns the serde for values of type T in state stores and internal topics. Call it after the last [Topology.Use].
func (top *Topology) Serde[T any]() (serde.Serde[T], error) { return valueSerdeOf[T](top) }

// lazyValueSerde defers valueSerdeOf, because Topology.Use may be called after an operator is declared.
func lazyValueSerde[T any](top *Topology) func() (serde.Serde[T], error) {
	return func() (serde.Serde[T], error) { return valueSerdeOf[T](top) }
}
