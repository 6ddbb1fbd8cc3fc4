package lower

import (
	"github.com/weirstream/weir/streamsql/internal/operator"
	"github.com/weirstream/weir/streamsql/internal/plan"
)

// topN returns the changes of a top N.
func (j *Job) topN(n *plan.Top) changes {
	s := combined(j, n.Info(), operator.LocalTop(n))
	if n.Ties {
		s = process(j, n.Info(), s, operator.NewRank(n))
	} else {
		s = process(j, n.Info(), s, operator.NewTop(n))
	}
	switch {
	case n.IsFinal():
		return s
	case operator.EmitsRankings(n):
		return s.Combine(operator.SettleRanking(n))
	case n.Limit == 1 && !n.Ties:
		return s.Combine(operator.SettleRow)
	}
	return s.Combine(operator.SettleRows)
}
