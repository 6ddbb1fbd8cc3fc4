package task

import "github.com/weirstream/weir/watermark"

// Standing returns the inputs that hold the task's watermark back although they were
// read to their end, and will until a record comes, if the last one of them was
// older than ms.
func (t *Task) Standing(ms int64) (list []*Input) {
	for _, in := range t.inputs {
		ended := in.fetched >= in.end && in.Queued() == 0
		if !in.Internal && in.strategy.IdleMs() == 0 && !t.aside(in) && !in.done && ended &&
			in.own.Watermark() != watermark.None && in.own.Watermark() < ms {
			list = append(list, in)
		}
	}
	return list
}
