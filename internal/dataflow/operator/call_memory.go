package operator

import (
	"reflect"

	"github.com/weirstream/weir/internal/data/deepcopy"
	"github.com/weirstream/weir/internal/dataflow/flow"
)

// callMemory is one operator's part of the flow.CallBudget. The size of a result is unknown until its call returns, so a call reserves
// that of recent results when it starts.
//
// It belongs to the task's goroutine.
type callMemory struct {
	budget      *flow.CallBudget
	held        int64
	resultBytes int64 // the largest recent result
}

// A callClaim is the memory of one record, in bytes.
type callClaim struct{ input, result int64 }

// claimOverhead is the approximate size of an operator's entry for a record.
const claimOverhead = 512

func (m *callMemory) open(t *flow.Env) {
	m.budget = t.CallBudget
	t.OnClose(func() error {
		m.add(-m.held)
		return nil
	})
}

func (m *callMemory) add(bytes int64) {
	m.held += bytes
	m.budget.Used += bytes
	m.budget.Peak = max(m.budget.Peak, m.budget.Used)
}

// isFull reports whether the budget lacks room for another result.
func (m *callMemory) isFull() bool { return m.budget.Used+m.resultBytes > m.budget.Limit }

func (m *callMemory) holdInput(c *callClaim, bytes int64) {
	c.input = claimOverhead + bytes
	m.add(c.input)
}

func (m *callMemory) reserveResult(c *callClaim) {
	c.result = m.resultBytes
	m.add(c.result)
}

// holdResult replaces the reservation by the size of the result.
func (m *callMemory) holdResult(c *callClaim, bytes int64) {
	m.add(bytes - c.result)
	c.result, m.resultBytes = bytes, max(bytes, m.resultBytes-m.resultBytes/8)
}

func (m *callMemory) release(c callClaim) { m.add(-c.input - c.result) }

// sizeAt estimates the memory of the value at a pointer, including the memory that it refers to.
func sizeAt(pointer any) int64 {
	v := reflect.ValueOf(pointer).Elem()
	return int64(v.Type().Size()) + int64(deepcopy.HeapSize(v))
}
