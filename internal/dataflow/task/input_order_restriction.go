package task

import "slices"

// RestrictOrder tells a task that its end offsets may be outdated, so that an input with an empty queue may have records. From the given
// offsets on, which are by input, no record passes such an input. nil lifts the restriction.
func (t *Task) RestrictOrder(from []int64) { t.restrictedFrom = from }

// EndOffsets returns the latest known end offset of each input.
func (t *Task) EndOffsets() []int64 {
	ends := make([]int64, len(t.inputs))
	for i, in := range t.inputs {
		ends[i] = in.end
	}
	return ends
}

// HasRestrictedRecords reports whether RestrictOrder applies to any queued record.
func (t *Task) HasRestrictedRecords() bool {
	for i, from := range t.restrictedFrom {
		if in := t.inputs[i]; in.Queued() > 0 && in.fetched > from {
			return true
		}
	}
	return false
}

// AwaitsEndOffsets reports whether the next record waits because of RestrictOrder.
func (t *Task) AwaitsEndOffsets() bool {
	return t.restrictedFrom != nil && !t.suspended && t.isRestricted(t.earliestInput())
}

// isRestricted reports whether the next record of input i must wait. i may be -1.
func (t *Task) isRestricted(i int) bool {
	return i >= 0 && t.inputs[i].peek().Offset >= t.restrictedFrom[i] &&
		slices.ContainsFunc(t.inputs, func(in *Input) bool { return in.Queued() == 0 && !in.done && !in.held() })
}
