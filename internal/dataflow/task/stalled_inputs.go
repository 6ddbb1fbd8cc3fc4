package task

import "github.com/weirstream/weir/watermark"

// StalledInputs returns the fully consumed inputs that have no idle timeout and a watermark below ms. They stall the
// task's watermark until another record arrives.
func (t *Task) StalledInputs(ms int64) (list []*Input) {
	for _, in := range t.inputs {
		ended := in.fetched >= in.end && in.Queued() == 0
		if !in.Internal && in.strategy.IdleMs() == 0 && !t.isLookupOnly(in) && !in.done && ended &&
			in.own.Watermark() != watermark.None && in.own.Watermark() < ms {
			list = append(list, in)
		}
	}
	return list
}
