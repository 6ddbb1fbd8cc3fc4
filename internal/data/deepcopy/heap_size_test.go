package deepcopy

import (
	"fmt"
	"log/slog"
	"reflect"
	"runtime"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// liveBytes returns the heap that one result of build keeps alive, and such a result.
func liveBytes[T any](build func(i int) T) (float64, T) {
	values := make([]T, 2000)
	var before, after runtime.MemStats
	runtime.GC()
	runtime.GC() // empties the pools
	runtime.ReadMemStats(&before)
	for i := range values {
		values[i] = build(i)
	}
	runtime.GC()
	runtime.ReadMemStats(&after)
	return float64(after.HeapAlloc-before.HeapAlloc) / float64(len(values)), values[0]
}

func requireNearLiveBytes[T any](t *testing.T, build func(i int) T) {
	t.Helper()
	want, v := liveBytes(build)
	require.InEpsilon(t, want, HeapSize(reflect.ValueOf(&v).Elem()), 0.3, "%T", v)
}

func TestHeapSizeIsNearTheLiveHeap(t *testing.T) {
	type item struct {
		SKU             string
		Quantity, Cents int64
	}
	type bins struct{ counts *[]float64 }
	for _, n := range []int{2, 12, 100} {
		requireNearLiveBytes(t, func(i int) map[string]int64 {
			m := map[string]int64{}
			for j := range n {
				m[fmt.Sprintf("country-%06d", i+j)] = 1
			}
			return m
		})
		requireNearLiveBytes(t, func(i int) (items []*item) {
			for j := range n {
				items = append(items, &item{SKU: fmt.Sprintf("SKU-%010d", i+j)})
			}
			return items
		})
		requireNearLiveBytes(t, func(int) any {
			counts := make([]float64, 1, 64*n)
			return bins{&counts}
		})
	}
}

func TestHeapSizeExcludesSharedValuesAndEndsOnCycles(t *testing.T) {
	type node struct {
		next *node
		at   time.Time
		log  *slog.Logger
	}
	n := &node{at: time.Now(), log: slog.Default()}
	n.next = n
	require.Equal(t, allocationSize(int(reflect.TypeFor[node]().Size())), HeapSize(reflect.ValueOf(n)))

	loop := make([]any, 1)
	loop[0] = loop
	require.Positive(t, HeapSize(reflect.ValueOf(loop)))
}
