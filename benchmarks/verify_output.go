package main

import (
	"context"
	"errors"
	"fmt"
	"hash/maphash"
	"math/rand/v2"
	"reflect"
	"strconv"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/benchmarks/nexmark"
)

// verifyTimeout is how long verification waits for outputs that arrive after the input is committed.
const verifyTimeout = 30 * time.Second

// errMissing indicates that expected outputs have not arrived yet.
var errMissing = nexmark.ErrMissing

// verify checks everything that a run wrote against the input.
func (b *bench) verify(ctx context.Context, w runSpec, args childArgs) error {
	switch {
	case w.query.Name != "":
		return b.verifyQuery(ctx, w, args.Out)
	case w.workload == onClose:
		return b.verifyFinals(ctx, w, args)
	}
	return retryWhileMissing(ctx, func() error { return b.verifyOnce(ctx, w, args.Out) }, func() error { return nil })
}

// retryWhileMissing repeats check while it returns errMissing, for up to verifyTimeout. It calls meanwhile between
// attempts.
func retryWhileMissing(ctx context.Context, check, meanwhile func() error) error {
	deadline := time.Now().Add(verifyTimeout)
	for {
		err := check()
		if err == nil || !errors.Is(err, errMissing) || time.Now().After(deadline) || ctx.Err() != nil {
			return err
		}
		if err := meanwhile(); err != nil {
			return err
		}
	}
}

func (b *bench) verifyOnce(ctx context.Context, w runSpec, out string) error {
	switch w.workload {
	case "a", "raw-tx":
		return b.verifyEach(ctx, w.data, out, func(v []byte, _ datum) []byte { v[len(v)-1] ^= 1; return v })
	case "d":
		return b.verifyEach(ctx, w.data, out, withRow(w.other))
	case "b":
		return b.verifyCounts(ctx, w.data, out, windowed{w.data, windowMs}, false)
	case "c":
		return b.verifyCounts(ctx, w.data, out, perUser{}, false)
	case "e":
		return b.verifyPairs(ctx, w.data, w.other, out)
	case "k":
		return b.verifyCounts(ctx, w.data, out, perKey{w.data}, false)
	}
	return nil
}

// verifyEach checks that every input record appears exactly once in the output, transformed by changed.
func (b *bench) verifyEach(ctx context.Context, d dataset, out string, changed func([]byte, datum) []byte) error {
	seed := maphash.MakeSeed()
	want := make([]uint64, 0, d.N) // hashes by sequence number; zero once found
	var buf []byte
	_ = d.each(func(rec datum, rest *rand.PCG) error {
		buf = appendValue(append(buf[:0], keyOf(rec.Key)...), rec, rest)
		buf = changed(buf, rec)
		want = append(want, maphash.Bytes(seed, buf)|1)
		return nil
	})
	found := 0
	err := b.readAll(ctx, out, func(r *kgo.Record) error {
		if len(r.Value) < valueBytes {
			return fmt.Errorf("offset %d: value is too short (%d bytes)", r.Offset, len(r.Value))
		}
		seq, err := strconv.Atoi(string(r.Value[9:19]))
		if err != nil || seq >= d.N {
			return fmt.Errorf("offset %d: value %q matches no input record", r.Offset, r.Value)
		}
		if !reflect.DeepEqual(r.Headers, headers()) {
			return fmt.Errorf("offset %d: record %d has unexpected headers %v", r.Offset, seq, r.Headers)
		}
		buf = append(append(buf[:0], r.Key...), r.Value...)
		if hash := maphash.Bytes(seed, buf) | 1; want[seq] != hash {
			return fmt.Errorf("output offset %d: record %d is duplicated or incorrect (key %q, value %q)", r.Offset, seq, r.Key, r.Value)
		}
		want[seq] = 0
		found++
		return nil
	})
	if err == nil && found < d.N {
		err = fmt.Errorf("the output has only %d of %d records: %w", found, d.N, errMissing)
	}
	return err
}

// readAll calls f with the committed records of a topic, in order within each partition.
func (b *bench) readAll(ctx context.Context, topic string, f func(*kgo.Record) error) error {
	ends, err := b.adm.ListCommittedOffsets(ctx, topic)
	if err != nil {
		return err
	}
	from, left := map[int32]kgo.Offset{}, map[int32]int64{}
	ends.Each(func(o kadm.ListedOffset) {
		if o.Offset > 0 {
			from[o.Partition], left[o.Partition] = kgo.NewOffset().AtStart(), o.Offset
		}
	})
	cl, err := kgo.NewClient(kgo.SeedBrokers(b.addr), kgo.ConsumePartitions(map[string]map[int32]kgo.Offset{topic: from}),
		kgo.FetchIsolationLevel(kgo.ReadCommitted()), kgo.KeepControlRecords(), kgo.FetchMaxPartitionBytes(4<<20))
	if err != nil {
		return err
	}
	defer cl.Close()
	for len(left) > 0 {
		fetches := cl.PollFetches(ctx)
		if err := fetchError(ctx, fetches); err != nil {
			return err
		}
		if err := ctx.Err(); err != nil {
			return err
		}
		for iter := fetches.RecordIter(); !iter.Done(); {
			r := iter.Next()
			if r.Offset+1 >= left[r.Partition] {
				delete(left, r.Partition)
			}
			if r.Attrs.IsControl() {
				continue
			}
			if err := f(r); err != nil {
				return fmt.Errorf("cannot verify topic %s, partition %d: %w", topic, r.Partition, err)
			}
		}
	}
	return nil
}
