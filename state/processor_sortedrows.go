package state

import "slices"

// sorted keeps rows in the order of their keys. They are in blocks, so that one more
// among many moves few.
type sorted[V any] struct{ blocks [][]*Row[V] } // none is empty

// blockSize is how many rows a block has at most.
const blockSize = 256

// find returns the place of the first row whose key is not less than key.
func (s *sorted[V]) find(key string) (block, at int) {
	block, _ = slices.BinarySearchFunc(s.blocks, key, func(b []*Row[V], key string) int { return compare(b[len(b)-1].key, key) })
	if block < len(s.blocks) {
		at, _ = slices.BinarySearchFunc(s.blocks[block], key, func(r *Row[V], key string) int { return compare(r.key, key) })
	}
	return block, at
}

func compare(a, b string) int {
	switch {
	case a < b:
		return -1
	case a > b:
		return 1
	}
	return 0
}

// add adds a row whose key is not there.
func (s *sorted[V]) add(r *Row[V]) {
	if len(s.blocks) == 0 {
		s.blocks = [][]*Row[V]{{r}}
		return
	}
	block, at := s.find(r.key)
	if block == len(s.blocks) {
		block--
		at = len(s.blocks[block])
	}
	b := s.blocks[block]
	if len(b) == blockSize {
		half := blockSize / 2
		if at == blockSize { // keys that only grow leave full blocks behind
			half = blockSize - 1
		}
		s.blocks = slices.Insert(s.blocks, block+1, slices.Clone(b[half:]))
		clear(b[half:])
		s.blocks[block] = b[:half]
		if at > half {
			block, at = block+1, at-half
		}
	}
	s.blocks[block] = slices.Insert(s.blocks[block], at, r)
}

// remove removes a row, if it is there.
func (s *sorted[V]) remove(r *Row[V]) {
	block, at := s.find(r.key)
	if block == len(s.blocks) || s.blocks[block][at] != r {
		return
	}
	if s.blocks[block] = slices.Delete(s.blocks[block], at, at+1); len(s.blocks[block]) == 0 {
		s.blocks = slices.Delete(s.blocks, block, block+1)
	}
}

func (s *sorted[V]) isEmpty() bool { return s == nil || len(s.blocks) == 0 }

// within returns a function that returns the rows whose keys are in [lo, hi), one
// after the other, and then nil. The rows must not change meanwhile.
func (s *sorted[V]) within(lo, hi string, backward bool) func() *Row[V] {
	if s.isEmpty() {
		return func() *Row[V] { return nil }
	}
	if backward {
		block, at := s.find(hi)
		return func() *Row[V] {
			if at == 0 {
				if block == 0 {
					return nil
				}
				block--
				at = len(s.blocks[block])
			}
			at--
			if r := s.blocks[block][at]; r.key >= lo {
				return r
			}
			block, at = 0, 0
			return nil
		}
	}
	block, at := s.find(lo)
	return func() *Row[V] {
		if block == len(s.blocks) || s.blocks[block][at].key >= hi {
			return nil
		}
		r := s.blocks[block][at]
		if at++; at == len(s.blocks[block]) {
			block, at = block+1, 0
		}
		return r
	}
}
