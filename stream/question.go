package stream

import (
	"context"
	"fmt"
	"iter"
	"slices"
	"time"

	"github.com/weirstream/weir/internal/query"
)

// A question is what those to a store have in common, whatever its types are.
type question struct {
	router query.Router
	store  string
	piece  string // of a processor's state
	wrong  error  // why it cannot be asked
	stale  time.Duration
	after  []query.Offset
}

// pageRows is how many rows an iterator reads at a time.
const pageRows = 1000

func (q question) ask(ctx context.Context, r query.Request) (query.Answer, error) {
	if q.wrong != nil {
		return query.Answer{}, q.invalid()
	}
	r.Store, r.Piece, r.Stale, r.After = q.store, q.piece, q.stale, q.after
	return q.router.Ask(ctx, r)
}

// pages yields the rows of all pages.
func (q question) pages(ctx context.Context, r query.Request, keys query.KeyRange) iter.Seq2[query.Row, error] {
	ask := func(r query.Request) (query.Answer, error) { return q.ask(ctx, r) }
	return func(yield func(query.Row, error) bool) {
		for r.Store, r.Limit = q.store, pageRows; ; {
			a, err := keys.Page(r, query.MaxSortedRows, ask)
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

// since adds records that must have been processed.
func (q question) since(records []Origin) question {
	q.after = slices.Clone(q.after)
	for _, o := range records {
		q.after = append(q.after, query.Offset{Topic: o.Topic, Partition: o.Partition, Offset: o.Offset})
	}
	return q
}

func (q question) invalid() error { return query.Classify(q.wrong, ErrInvalidQuery) }

func (q question) failed(err error) error { return fmt.Errorf("store %s: %w", q.store, err) }
