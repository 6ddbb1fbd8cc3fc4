package lower

import (
	"github.com/weirstream/weir/internal/dataflow/graph"
	"github.com/weirstream/weir/streamsql/internal/plan"
)

// declareHolder notes that a store or repartition topic holds the rows of some inputs, and so depends on their reductions.
func (j *Job) declareHolder(name string, inputs ...plan.Input) {
	for _, in := range inputs {
		for _, r := range in.Reductions {
			declared := j.reduction(r)
			declared.Holders = append(declared.Holders, name)
		}
	}
}

// declareReductions adds the reductions of a plan to its file. Their order is part of the recorded signatures.
func (j *Job) declareReductions(p *plan.Job, file *graph.SQLFile) {
	var inputs []plan.Input
	for _, n := range p.Nodes {
		inputs = append(inputs, n.Info().Inputs...)
	}
	for _, v := range p.Views {
		inputs = append(inputs, v.Output)
	}
	for _, in := range inputs {
		for _, r := range in.Reductions {
			file.Reductions = append(file.Reductions, j.reduction(r))
		}
	}
}

func (j *Job) reduction(r *plan.Reduction) *graph.Reduction {
	return memoized(&j.reductions, r, func() *graph.Reduction {
		declared := &graph.Reduction{Mark: r.Mark, Enabled: &r.Enabled}
		for _, next := range r.Next {
			declared.Next = append(declared.Next, j.reduction(next))
		}
		return declared
	})
}
