package stream

import (
	"context"
	"fmt"
	"iter"
	"slices"
	"time"

	"github.com/weirstream/weir/internal/query"
	"github.com/weirstream/weir/internal/sys/errclass"
)

// queryClient sends queries to one state store. It is the untyped part of Store.
type queryClient struct {
	router   query.Router
	store    string
	variable string // name of the state variable, for processor state
	err      error  // if set, the handle is invalid and every query fails with this error
	stale    time.Duration
	after    []query.Offset
}

// pageRows is the number of rows that an iterator fetches per request.
const pageRows = 1000

func (q queryClient) execute(ctx context.Context, r query.Request) (query.Result, error) {
	if q.err != nil {
		return query.Result{}, q.invalid()
	}
	r.Store, r.Piece, r.Stale, r.After = q.store, q.variable, q.stale, q.after
	return q.router.Query(ctx, r)
}

// pages yields the rows of all pages.
func (q queryClient) pages(ctx context.Context, r query.Request, keys query.KeyRange) iter.Seq2[query.Row, error] {
	return func(yield func(query.Row, error) bool) {
		for r.Store, r.Limit = q.store, pageRows; ; {
			a, err := q.page(ctx, r, keys)
			if err != nil {
				yield(query.Row{}, err)
				return
			}
			for _, row := range a.Rows {
				if !yield(row, nil) {
					return
				}
			}
			if r.Page = a.Next; len(r.Page) == 0 {
				return
			}
		}
	}
}

// page reads one page. It then belongs to the caller, and no longer counts toward the memory for queries.
func (q queryClient) page(ctx context.Context, r query.Request, keys query.KeyRange) (query.Result, error) {
	ctx, end := query.BudgetOf(q.router).Begin(ctx)
	defer end()
	return keys.Page(ctx, r, query.MaxSortedRows, func(r query.Request) (query.Result, error) { return q.execute(ctx, r) })
}

// withAfter returns a copy of q that also waits for the given records to be processed.
func (q queryClient) withAfter(records []Origin) queryClient {
	q.after = slices.Clone(q.after)
	for _, o := range records {
		q.after = append(q.after, query.Offset{Topic: o.Topic, Partition: o.Partition, Offset: o.Offset})
	}
	return q
}

func (q queryClient) invalid() error { return errclass.Mark(q.err, ErrInvalidQuery) }

func (q queryClient) wrapError(err error) error { return fmt.Errorf("store %s: %w", q.store, err) }
