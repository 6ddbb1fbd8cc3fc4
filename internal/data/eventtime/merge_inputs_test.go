package eventtime_test

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"

	"github.com/weirstream/weir/internal/data/eventtime"
)

// naive is a reference implementation of Merge that scans all inputs on each update.
type naive struct {
	inputs []int64
	idle   []bool
	at     int64
}

func newNaive(n int, committed int64) *naive {
	m := &naive{inputs: make([]int64, n), idle: make([]bool, n), at: committed}
	for i := range m.inputs {
		m.inputs[i] = eventtime.None
	}
	return m
}

func (m *naive) move() {
	least := eventtime.Infinite
	for i, w := range m.inputs {
		if !m.idle[i] {
			least = min(least, w)
		}
	}
	if m.allIdle() {
		least = slices.Max(m.inputs)
	}
	if least != eventtime.Infinite || slices.Min(m.inputs) == eventtime.Infinite {
		m.at = max(m.at, least)
	}
}

func (m *naive) allIdle() bool {
	for _, idle := range m.idle {
		if !idle {
			return false
		}
	}
	return true
}

// holds reports whether input i is active and has the lowest watermark.
func TestMergeMatchesNaive(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		n := rapid.IntRange(0, 9).Draw(t, "inputs")
		mark := rapid.OneOf(rapid.Int64Range(-20, 20), rapid.SampledFrom([]int64{eventtime.None, eventtime.Infinite}))
		committed := mark.Draw(t, "committed")
		got, want := eventtime.NewMerge(n, committed), newNaive(n, committed)
		for range rapid.IntRange(0, 60).Draw(t, "steps") {
			switch kind := rapid.IntRange(0, 9).Draw(t, "kind"); {
			case kind == 0:
				to := rapid.Int64Range(-20, 20).Draw(t, "to")
				got.Advance(to)
				want.at = max(want.at, to)
			case n == 0:
			case kind < 4:
				i, idle := rapid.IntRange(0, n-1).Draw(t, "i"), rapid.Bool().Draw(t, "idle")
				got.SetIdle(i, idle)
				want.idle[i] = idle
				want.move()
			default:
				i, w := rapid.IntRange(0, n-1).Draw(t, "i"), mark.Draw(t, "w")
				got.Set(i, w)
				want.inputs[i] = w
				want.move()
			}
			require.Equal(t, want.at, got.Watermark())
			require.Equal(t, want.allIdle(), got.Idle())
		}
	})
}

func TestMergeOfManyInputsMatchesNaive(t *testing.T) {
	const seed = 7
	rng := rand.New(rand.NewPCG(seed, 0))
	for _, n := range []int{1, 2, 3, 64, 100, 131, 1000} {
		got, want := eventtime.NewMerge(n, eventtime.None), newNaive(n, eventtime.None)
		for step := range 12 * n {
			i, w := rng.IntN(n), int64(step)+rng.Int64N(50)
			got.Set(i, w)
			want.inputs[i] = w
			if rng.IntN(10) == 0 {
				idle := rng.IntN(2) == 0
				got.SetIdle(i, idle)
				want.move()
				want.idle[i] = idle
			}
			want.move()
			require.Equal(t, want.at, got.Watermark(), "seed %d, %d inputs, step %d", seed, n, step)
		}
		require.NotEqual(t, eventtime.None, got.Watermark(), "%d inputs", n)
	}
}

func BenchmarkMerge(b *testing.B) {
	for _, n := range []int{1, 8, 100, 1000} {
		for _, order := range []string{"slowest", "others"} {
			b.Run(fmt.Sprintf("%s of %d", order, n), func(b *testing.B) {
				b.ReportAllocs()
				m := eventtime.NewMerge(n, eventtime.None)
				for i := range n {
					m.Set(i, int64(i))
				}
				at := int64(n)
				for b.Loop() {
					i := int(at) % n
					if order == "others" {
						i = n - 1 - i%max(n/2, 1) // input 0 holds the minimum and never moves
					}
					m.Set(i, at)
					at++
				}
			})
		}
	}
}
