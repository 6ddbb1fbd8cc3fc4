package query

import (
	"context"
	"errors"
	"fmt"
	"runtime"
	"sync"
)

// ErrNoMemory is a reason for ErrNotReady: the pages of other queries fill the Budget.
var ErrNoMemory = errors.New("the responses to other queries fill the memory for queries; " +
	"send fewer at a time, read responses sooner, or raise memory-limit")

// rowCopies is how many times a query can hold the bytes of a row: as read, as rendered or sent, and in a buffer that doubles.
const rowCopies = 4

// A Budget limits the memory of the rows that the queries of one instance hold. Pages shrink as queries become more and as the budget
// fills, down to one row. A row of any size is admitted while a byte is free, so the limit can be exceeded by one row.
//
// It is safe for concurrent use. A nil Budget has no limit.
type Budget struct {
	reads chan struct{} // one element per read of a store, because the size of a row is known only once it is in memory

	mu      sync.Mutex
	free    int // negative while the limit is exceeded
	queries int
}

// NewBudget returns an empty Budget.
func NewBudget() *Budget {
	const minReads = 8 // reads also wait for the disk
	return &Budget{reads: make(chan struct{}, max(runtime.GOMAXPROCS(0), minReads))}
}

// Add makes the budget larger.
func (b *Budget) Add(bytes int64) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.free += int(bytes)
}

// BudgetOf returns the Budget of a router, or nil if it has none.
func BudgetOf(r Router) *Budget {
	if limited, ok := r.(interface{ Budget() *Budget }); ok {
		return limited.Budget()
	}
	return nil
}

// A claim is the part of a Budget that one query holds.
type claim struct {
	budget *Budget
	bytes  int // guarded by budget.mu
}

type claimKey struct{}

func claimOf(ctx context.Context) *claim {
	c, _ := ctx.Value(claimKey{}).(*claim)
	return c
}

// add requires the mutex of the budget.
func (c *claim) add(bytes int) {
	c.bytes += bytes
	c.budget.free -= bytes
}

// Begin starts a query, unless ctx already belongs to one. The rows that are read with the returned context count until end is called.
func (b *Budget) Begin(ctx context.Context) (_ context.Context, end func()) {
	if b == nil || claimOf(ctx) != nil {
		return ctx, func() {}
	}
	c := &claim{budget: b}
	b.mu.Lock()
	defer b.mu.Unlock()
	b.queries++
	return context.WithValue(ctx, claimKey{}, c), func() {
		b.mu.Lock()
		defer b.mu.Unlock()
		b.queries--
		c.add(-c.bytes)
	}
}

// Hold records that the query of ctx now holds only the given bytes, such as its finished response. No read may be in progress.
func Hold(ctx context.Context, bytes int) {
	if c := claimOf(ctx); c != nil {
		c.budget.mu.Lock()
		defer c.budget.mu.Unlock()
		c.add(bytes - c.bytes)
	}
}

// A Reservation is the memory for one page.
type Reservation struct {
	claim *claim // nil without a Budget
	Bytes int    // of rows
}

// Reserve takes memory for a page of up to most bytes from the budget of ctx, and leaves a share for one more query. The page gets at
// least one byte, which admits one row.
func Reserve(ctx context.Context, most int) Reservation {
	c := claimOf(ctx)
	if c == nil {
		return Reservation{Bytes: most}
	}
	b := c.budget
	b.mu.Lock()
	defer b.mu.Unlock()
	bytes := max(min(most, b.free/(b.queries+1)/rowCopies), 1)
	c.add(bytes * rowCopies)
	return Reservation{c, bytes}
}

// Resize sets the actual size of the page. If that is larger and the budget is full, it fails, and the caller must drop the page.
func (r *Reservation) Resize(bytes int) error {
	if r.claim == nil {
		return nil
	}
	b := r.claim.budget
	b.mu.Lock()
	defer b.mu.Unlock()
	var err error
	if bytes > r.Bytes && b.free <= 0 {
		bytes, err = 0, fmt.Errorf("%w: %w", ErrNotReady, ErrNoMemory)
	}
	r.claim.add((bytes - r.Bytes) * rowCopies)
	r.Bytes = bytes
	return err
}

// Cancel returns the memory of a page that was not read.
func (r *Reservation) Cancel() { _ = r.Resize(0) } // shrinking cannot fail

// beginRead waits until the query of ctx may read a store.
func beginRead(ctx context.Context) (end func(), err error) {
	c := claimOf(ctx)
	if c == nil {
		return func() {}, nil
	}
	select {
	case c.budget.reads <- struct{}{}:
		return func() { <-c.budget.reads }, nil
	case <-ctx.Done():
		return nil, ctx.Err()
	}
}
