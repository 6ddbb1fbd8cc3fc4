package changeplan

import (
	"context"

	"github.com/weirstream/weir/internal/storage/releasecheck"
	"github.com/weirstream/weir/internal/storage/topics"
)

// maxVariants limits the further comparisons for one refusal. Any abandoned store could be any new one, so they grow quadratically.
const maxVariants = 16

// CheckVariants adds to the remedies of a refusal what the next attempt would be refused for. A failed request only leaves the refusal
// less complete.
func CheckVariants(ctx context.Context, k *topics.Manager, c *releasecheck.Comparison) {
	checkVariants(ctx, k, c, new(maxVariants))
}

func checkVariants(ctx context.Context, k *topics.Manager, c *releasecheck.Comparison, left *int, known ...*releasecheck.Comparison) {
	known = append(known, c)
	for _, v := range c.Variants {
		if !c.Advises(v) || *left == 0 {
			continue
		}
		*left--
		variant := k.For(v.Plan())
		after, err := CompareWithKafka(ctx, variant)
		if err != nil {
			continue
		}
		for _, earlier := range known {
			after.Subtract(earlier)
		}
		checkVariants(ctx, variant, after.Comparison, left, known...)
		c.Foresee(v, after.Comparison)
	}
}
