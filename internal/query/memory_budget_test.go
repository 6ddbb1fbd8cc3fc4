package query

import (
	"context"
	"testing"

	"github.com/stretchr/testify/require"
)

func budgetFor(rowBytes int64) *Budget {
	b := NewBudget()
	b.Add(rowBytes * rowCopies)
	return b
}

func TestPagesShrinkAsQueriesBecomeMore(t *testing.T) {
	b := budgetFor(1200)
	var sizes []int
	for range 3 {
		ctx, end := b.Begin(t.Context())
		defer end()
		sizes = append(sizes, Reserve(ctx, 1000).Bytes)
	}
	require.Equal(t, []int{600, 200, 100}, sizes)
	require.Equal(t, 1000, Reserve(context.Background(), 1000).Bytes, "no budget")
}

func TestRowIsAdmittedWhileMemoryIsFree(t *testing.T) {
	b := budgetFor(1000)
	slow, endSlow := b.Begin(t.Context())
	read := func() error {
		ctx, end := b.Begin(t.Context())
		defer end()
		memory := Reserve(ctx, 1)
		return memory.Resize(1 << 20)
	}
	Hold(slow, 998*rowCopies)
	require.NoError(t, read())
	Hold(slow, 1000*rowCopies)
	require.ErrorIs(t, read(), ErrNoMemory)
	require.ErrorIs(t, read(), ErrNotReady)
	endSlow()
	require.NoError(t, read())
	require.Equal(t, 1000*rowCopies, b.free)
	require.Zero(t, b.queries)
}
