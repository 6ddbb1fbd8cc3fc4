package rows

import (
	"slices"

	"github.com/weirstream/weir/checkpoint"
	"github.com/weirstream/weir/internal/dataflow/repartition"
)

// continuedOrder returns the Meta.Order of a restored input that continues some saved ones.
//
// A restore gives the records of a repartition topic new offsets, and a savepoint has no processed ones, so the result marks none as
// processed. It keeps the times, so that a writer continues its lanes in order. After a merge, the input resumes at the slowest parent and
// the task at the fastest, so that the records in between count as out of order.
func continuedOrder(parents ...checkpoint.Meta) (string, error) {
	if !slices.ContainsFunc(parents, func(m checkpoint.Meta) bool { return m.Order != "" }) {
		return "", nil
	}
	merged := repartition.Start
	for i, parent := range parents {
		p, err := repartition.ParsePosition(parent.Order)
		if err != nil {
			return "", err
		}
		if i == 0 || p.Cut.Before(merged.Cut) {
			merged.Cut.Time, merged.Cut.Writer = p.Cut.Time, p.Cut.Writer
		}
		merged.Order = max(merged.Order, p.Order)
		merged.Passed = min(merged.Passed, p.Passed)
	}
	return merged.Encode(), nil
}

// withContinuedOrder returns a copy of saved in which each input continues its own order.
func withContinuedOrder(saved []checkpoint.Meta) (metas []checkpoint.Meta, err error) {
	for _, m := range saved {
		if m.Order, err = continuedOrder(m); err != nil {
			return nil, err
		}
		metas = append(metas, m)
	}
	return metas, nil
}
