package flow

import "bytes"

// Keys are those of the first records that a source reads: enough to find out how
// the topic's writers place them on partitions.
type Keys struct {
	Window int // how many bytes at the end of each key do not count
	looked int
	keys   [][]byte
}

const (
	mostSampled = 500  // records
	longestKey  = 1000 // bytes; longer ones are left out
)

// KeysOf returns the keys of a source, by its node.
func KeysOf(t *Task, source int) *Keys {
	keys, _ := Memo(t, source, func() (*Keys, error) { return &Keys{}, nil })
	return keys
}

// Sample hands records on to next, and notes the keys of the first. When it has seen
// enough of them it calls done, once.
func Sample[K, V any](keys *Keys, next Push[K, V], done func()) Push[K, V] {
	return func(c *Context, k K, v V) {
		if keys.looked++; c.Source != nil && len(c.Source.Key) > 0 && len(c.Source.Key) <= longestKey {
			keys.keys = append(keys.keys, bytes.Clone(c.Source.Key[:max(0, len(c.Source.Key)-keys.Window)]))
		}
		if keys.looked == mostSampled {
			done()
		}
		next(c, k, v)
	}
}

// Take returns the keys that were sampled since it was last called.
func (k *Keys) Take() [][]byte {
	keys := k.keys
	k.keys = nil
	return keys
}
