// Package nullkeys tells a target of Stream.Into which records of a batch have no key. A stream.Record shows them with the zero value.
package nullkeys

import "context"

type contextKey struct{}

// With returns a context for Database.Apply. indexes lists the records without a key, in ascending order.
func With(ctx context.Context, indexes []int) context.Context {
	return context.WithValue(ctx, contextKey{}, indexes)
}

// Of returns the indexes that were passed to [With].
func Of(ctx context.Context) []int {
	indexes, _ := ctx.Value(contextKey{}).([]int)
	return indexes
}
