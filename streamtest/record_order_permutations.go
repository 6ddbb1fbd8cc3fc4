package streamtest

import (
	"math/big"
	"slices"
)

// countPermutations returns the number of ways to interleave the phase's queues.
func (p phase) countPermutations() *big.Int {
	n, sum := big.NewInt(1), int64(0)
	for _, q := range p {
		sum += int64(len(q.steps))
		n.Mul(n, new(big.Int).Binomial(sum, int64(len(q.steps))))
	}
	return n
}

// permutation returns the interleaving with the given zero-based number.
func (p phase) permutation(number *big.Int) (steps []int) {
	p, number = slices.Clone(p), new(big.Int).Set(number)
	for i := 0; i < len(p); i++ {
		q := &p[i]
		if len(q.steps) == 0 {
			continue
		}
		first := q.steps[0]
		q.steps = q.steps[1:]
		if n := p.countPermutations(); number.Cmp(n) >= 0 { // skip all interleavings that start with this step
			number.Sub(number, n)
			q.steps = append([]int{first}, q.steps...)
			continue
		}
		steps, i = append(steps, first), -1
	}
	return steps
}

// countPermutations returns the number of valid orderings of the input.
func (in *Input) countPermutations() *big.Int {
	n := big.NewInt(1)
	for _, p := range in.phases {
		n.Mul(n, p.countPermutations())
	}
	return n
}

// permutation returns the ordering with the given zero-based number.
func (in *Input) permutation(number *big.Int) (steps []int) {
	for _, p := range in.phases {
		rest, here := new(big.Int).DivMod(number, p.countPermutations(), new(big.Int))
		steps, number = append(steps, p.permutation(here)...), rest
	}
	return steps
}
