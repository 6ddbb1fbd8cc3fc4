package store

import "slices"

// sortedRows keeps rows in key order, split into blocks so that an insert moves few elements.
type sortedRows struct{ blocks [][]*rowBase } // no block is empty

// blockSize is the maximum number of rows per block.
const blockSize = 256

// find returns the position of the first row whose key is >= key.
func (s *sortedRows) find(key string) (block, at int) {
	block, _ = slices.BinarySearchFunc(s.blocks, key, func(b []*rowBase, key string) int { return compare(b[len(b)-1].key, key) })
	if block < len(s.blocks) {
		at, _ = slices.BinarySearchFunc(s.blocks[block], key, func(r *rowBase, key string) int { return compare(r.key, key) })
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

// add inserts a row whose key is not present.
func (s *sortedRows) add(r *rowBase) {
	if len(s.blocks) == 0 {
		s.blocks = [][]*rowBase{{r}}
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
		if at == blockSize { // keep blocks full when keys are ascending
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

// remove removes a row if it is present.
func (s *sortedRows) remove(r *rowBase) {
	block, at := s.find(r.key)
	if block == len(s.blocks) || s.blocks[block][at] != r {
		return
	}
	if s.blocks[block] = slices.Delete(s.blocks[block], at, at+1); len(s.blocks[block]) == 0 {
		s.blocks = slices.Delete(s.blocks, block, block+1)
	}
}

func (s *sortedRows) isEmpty() bool { return s == nil || len(s.blocks) == 0 }

// within returns an iterator over the rows with keys in [lo, hi), which returns nil at the end. s must not change
// during iteration.
func (s *sortedRows) within(lo, hi string, backward bool) func() *rowBase {
	if s.isEmpty() {
		return func() *rowBase { return nil }
	}
	if backward {
		block, at := s.find(hi)
		return func() *rowBase {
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
	return func() *rowBase {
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
