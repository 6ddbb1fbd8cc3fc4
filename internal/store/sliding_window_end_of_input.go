package store

import "math"

// PendingResult returns the watermark at which an open window closes for which isResult holds, or MinInt64 if there is no such window. It
// chooses the latest among the cached keys, and reads other keys only until it has found one.
func (s *Sliding[V]) PendingResult(isResult func(g *Times[V], last int64) bool) (int64, error) {
	closesAt := int64(math.MinInt64)
	for batches := 1; ; batches *= 2 { // doubling keeps the repeated scans linear
		for _, of := range s.keys {
			s.Windows(of, func(g *Times[V], last int64) bool {
				if at := s.window.ClosesAt(last); at > closesAt && isResult(g, last) {
					closesAt = at
				}
				return true
			})
		}
		if closesAt != math.MinInt64 || !s.cursors[afterRecord].valid {
			return closesAt, nil
		}
		for i := 0; i < batches && s.cursors[afterRecord].valid; i++ {
			if err := s.loadBatch(afterRecord, math.MaxInt64); err != nil {
				return 0, err
			}
		}
	}
}
