package flow

import (
	"fmt"

	"github.com/weirstream/weir/internal/sys/heap"
)

// A FanOut limits the memory of one record with very many results. No commit can interrupt a record, so all the rows that its results
// change stay in memory. Their size is unknown until they are encoded, so the evidence is the heap.
//
// The zero value is ready for a record.
type FanOut struct {
	results, checked int
	liveBefore       int64 // at the first check
}

const (
	resultsPerCheck = 32
	// leastGrowth is the memory that a record may always take. Below it, the heap is full of something else.
	leastGrowth = 16 << 20
)

// Add counts results of the current record at a node. It fails the task if they have exhausted the heap.
func (f *FanOut) Add(c *Context, node int32, results int) {
	if f.results += results; f.results >= f.checked+resultsPerCheck && c.Env.FreeMemory != nil {
		f.check(c, node)
	}
}

func (f *FanOut) check(c *Context, node int32) {
	if f.checked == 0 {
		f.liveBefore = heap.Live()
	}
	if f.checked = f.results; heap.Fits(0) {
		return
	}
	c.Env.FreeMemory()
	hasGrown := func() bool { return heap.Live()-f.liveBefore > leastGrowth }
	if hasGrown() && heap.IsExhausted() && hasGrown() {
		c.Fail(c.ErrorAt(node, fmt.Errorf("the first %d results of this record have changed about %d MiB of state, which must stay in "+
			"memory until the last one, and memory is exhausted; raise memory-limit (WEIR_MEMORY_LIMIT or Config.MemoryLimit) to "+
			"process it", f.results, (heap.Live()-f.liveBefore)>>20)))
	}
}
