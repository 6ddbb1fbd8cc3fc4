package lower

import (
	"github.com/weirstream/weir/streamsql/internal/operator"
	"github.com/weirstream/weir/streamsql/internal/plan"
)

// over returns the rows of a node with their results, and failures among them. Late rows are dropped and counted.
func (j *Job) over(n *plan.Over) changes {
	name := n.Name + "-sort"
	sorted, _ := j.keyed(n.Info(), n.Inputs[0], "input").SortByTime(name, 0)
	j.declareStore(n.Info(), name, "sorted "+n.Inputs[0].Signature())
	j.declareHolder(name, n.Inputs[0])
	return process(j, n.Info(), sorted, operator.NewOver(n))
}
