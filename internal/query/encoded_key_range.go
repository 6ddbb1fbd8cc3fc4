package query

// EncodedRange selects the rows whose serialized keys are in [From, To). A nil bound is unbounded.
type EncodedRange struct{ From, To []byte }

const signBit = 0x80 // in the first byte of a big-endian integer

// SplitBySign splits a range of signed integer keys into its negative and non-negative parts, in that order. The split
// is needed because negative numbers sort last in byte order.
func (s EncodedRange) SplitBySign() (parts []EncodedRange) {
	negative := func(k []byte) bool { return len(k) > 0 && k[0]&signBit != 0 }
	if s.From == nil || negative(s.From) {
		below := EncodedRange{From: s.From}
		if s.From == nil {
			below.From = []byte{signBit}
		}
		if negative(s.To) {
			below.To = s.To
		}
		parts = append(parts, below)
	}
	if s.To == nil || !negative(s.To) {
		above := EncodedRange{To: s.To}
		if s.To == nil {
			above.To = []byte{signBit}
		}
		if !negative(s.From) {
			above.From = s.From
		}
		parts = append(parts, above)
	}
	return parts
}
