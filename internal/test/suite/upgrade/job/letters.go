package job

import (
	"errors"

	"github.com/weirstream/weir/state"
	"github.com/weirstream/weir/stream"
)

// DeadLetters is the dead-letter topic of the job "letters".
const DeadLetters = "dead"

func init() {
	Jobs["letters"] = Job{
		Topology: func() *stream.Topology { return Letters(false) }, Input: Input,
		Topics: []string{numbers.Name, rows.Name, results.Name, DeadLetters},
	}
}

// Letters returns a topology that rejects some numbers unless it is fixed: on one branch at once, and on another after a processor.
func Letters(fixed bool) *stream.Topology {
	check := func(n int64) (int64, error) {
		if !fixed && n%40 == 0 {
			return 0, errors.New("rejected")
		}
		return n, nil
	}
	top := stream.New(App)
	s := top.Stream(numbers, stream.OnError(stream.DeadLetter(DeadLetters)))
	out("all", s.GroupByKey().Count("all").Updates())
	out("checked", s.TryMap(check).GroupByKey().Count("checked").Updates())
	remembered := s.Process("remember", func(op *stream.Operator) remember { return remember{op.Value[int64]("last")} })
	out("processed", remembered.TryMap(check).GroupByKey().Count("processed").Updates())
	return top
}

type remember struct{ last *state.Value[int64] }

// Process stores and forwards the value.
func (p remember) Process(ctx *stream.Context[int64], r stream.Record[string, int64]) error {
	p.last.Set(r.Value)
	ctx.Emit(r.Value)
	return nil
}
