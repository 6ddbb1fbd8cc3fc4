package pgoracle

import (
	"slices"
	"testing"

	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/streamtest"
)

// Commits sends the input in batches of the given size. For the number of records up to the end of each batch, it returns the rows of the
// result after every transaction that the batch has caused, or the unchanged rows.
func (j Job) Commits(batch int, opts ...streamtest.Option) (map[int][][]string, error) {
	commits := map[int][][]string{}
	err := capture(func(t testing.TB) error {
		top, err := j.Compile()
		if err != nil {
			return err
		}
		d := streamtest.New(t, top, append(opts, streamtest.Partitions(1, "result"))...)
		var log []stream.Record[[]byte, []byte]
		for sent := 0; ; {
			seen := len(log)
			log = append(log, d.ReceivedBytes("result")...)
			for end := seen; end <= len(log); end++ {
				if end == len(log) || end > seen && log[end].Origin.Offset > log[end-1].Origin.Offset+1 { // a marker is in between
					rows, err := j.fold(log[:end])
					if err != nil {
						return err
					}
					commits[sent] = append(commits[sent], rows)
				}
			}
			if sent == len(j.Input) {
				return nil
			}
			part := j
			part.Input = j.Input[sent:min(sent+batch, len(j.Input))]
			if i := slices.IndexFunc(part.Input, func(r Record) bool { return r.Sleep > 0 }); i >= 0 { // it commits before and after
				part.Input = part.Input[:max(i, 1)]
			}
			part.send(d)
			sent += len(part.Input)
		}
	})
	return commits, err
}
