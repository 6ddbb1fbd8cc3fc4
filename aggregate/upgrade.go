package aggregate

import "math"

// isInOrdinaryTerm reports whether a value that belongs in term was added to the ordinary term instead. A sum of state format 1 has all
// its values there. It cannot be converted when it is decoded, because its values are unknown.
func (s *floatSum) isInOrdinaryTerm(term int) bool {
	return s[term] == 0 && !(math.Abs(s[termOrdinary]) < hugeFloat)
}
