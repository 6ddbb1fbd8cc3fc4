package main

import (
	"context"
	"fmt"
	"hash/maphash"
	"math/rand/v2"

	"github.com/twmb/franz-go/pkg/kgo"
)

// withRow returns a function that computes the expected output of the stream-table join.
func withRow(table dataset) func([]byte, datum) []byte {
	users := make([]int, table.Keys)
	_ = table.each(func(row datum, _ *rand.PCG) error { users[row.Key] = row.User; return nil })
	return func(v []byte, rec datum) []byte { return fmt.Appendf(v, "u%07d", users[rec.Key]) }
}

// verifyPairs checks that the output has exactly one result for each pair of records with the same key that are at most
// windowMs apart. No input record is late.
func (b *bench) verifyPairs(ctx context.Context, left, right dataset, out string) error {
	type seen struct {
		ms   int64
		user int
	}
	rights := make([][]seen, right.Keys)
	_ = right.each(func(rec datum, _ *rand.PCG) error {
		rights[rec.Key] = append(rights[rec.Key], seen{rec.Ms, rec.User})
		return nil
	})
	seed := maphash.MakeSeed()
	pairs, sum := 0, uint64(0) // order-independent checksum of all pairs
	var buf []byte
	_ = left.each(func(rec datum, rest *rand.PCG) error {
		buf = appendValue(append(buf[:0], keyOf(rec.Key)...), rec, rest)
		n := len(buf)
		for _, r := range rights[rec.Key] {
			if r.ms < rec.Ms-windowMs || r.ms > rec.Ms+windowMs {
				continue
			}
			buf = fmt.Appendf(buf[:n], "u%07d", r.user)
			sum += maphash.Bytes(seed, buf)
			pairs++
		}
		return nil
	})
	got, gotSum := 0, uint64(0)
	err := b.readAll(ctx, out, func(r *kgo.Record) error {
		buf = append(append(buf[:0], r.Key...), r.Value...)
		gotSum += maphash.Bytes(seed, buf)
		got++
		return nil
	})
	switch {
	case err != nil:
		return err
	case got < pairs:
		return fmt.Errorf("the join output has only %d of %d pairs: %w", got, pairs, errMissing)
	case got != pairs || sum != gotSum:
		return fmt.Errorf("join output has the wrong count or checksum: got %d pairs, want %d", got, pairs)
	}
	return nil
}
