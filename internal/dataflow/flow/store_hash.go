package flow

import "hash/fnv"

// StoreHash identifies a store in checkpoint.Frontier. It is part of the committed offset metadata, so it must not change.
func StoreHash(name string) uint64 {
	h := fnv.New64a()
	h.Write([]byte(name))
	return h.Sum64()
}
