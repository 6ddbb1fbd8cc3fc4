package main

import (
	"bytes"
	"context"
	"encoding/binary"
	"fmt"
	"math/rand/v2"
	"strconv"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

// A grouping maps input records and output keys to counters, which are numbered from zero.
type grouping interface {
	counts() int
	of(datum) (from, to int) // half-open range of counters that the record increments
	ofKey([]byte) (int, error)
}

// windowed groups by key and window. A window starts every advance ms, and the window size is a multiple of advance.
type windowed struct {
	dataset
	advance int64
}

// first returns the start of window 0. It precedes Base because out-of-order records can fall into earlier windows.
func (g windowed) first() int64 { return g.Base - 2*windowMs }

func (g windowed) windows() int {
	return int((g.Base+int64(g.N)*1000/eventRate-g.first())/g.advance) + 1
}

func (g windowed) counts() int { return g.Keys * g.windows() }

func (g windowed) of(rec datum) (from, to int) {
	last := g.number(rec.Key, rec.Ms)
	return last + 1 - int(windowMs/g.advance), last + 1
}

// number returns the counter of the key's last window that contains ms.
func (g windowed) number(key int, ms int64) int {
	return key*g.windows() + int((ms-g.first())/g.advance)
}

func (g windowed) ofKey(b []byte) (int, error) {
	const keyBytes = 12 // key-%08d
	if len(b) != keyBytes+8 {
		return 0, fmt.Errorf("output key %q is not a windowed key", b)
	}
	key, err := strconv.Atoi(string(b[4:keyBytes]))
	start := int64(binary.BigEndian.Uint64(b[keyBytes:]))
	window := (start - g.first()) / g.advance
	if err != nil || !bytes.Equal(keyOf(key), b[:keyBytes]) || key >= g.Keys ||
		start < g.first() || window >= int64(g.windows()) || (start-g.first())%g.advance != 0 {
		return 0, fmt.Errorf("output key %q matches no input record", b)
	}
	return g.number(key, start), nil
}

// perKey groups by key.
type perKey struct{ dataset }

func (g perKey) counts() int                 { return g.Keys }
func (g perKey) of(rec datum) (from, to int) { return rec.Key, rec.Key + 1 }
func (g perKey) ofKey(b []byte) (int, error) {
	if len(b) > 4 {
		if key, err := strconv.Atoi(string(b[4:])); err == nil && key < g.Keys && bytes.Equal(keyOf(key), b) {
			return key, nil
		}
	}
	return 0, fmt.Errorf("output key %q matches no input record", b)
}

// perUser groups by the first eight bytes of the value.
type perUser struct{}

func (perUser) counts() int                 { return users }
func (perUser) of(rec datum) (from, to int) { return rec.User, rec.User + 1 }
func (perUser) ofKey(b []byte) (int, error) {
	if len(b) == 8 && b[0] == 'u' {
		if user, err := strconv.Atoi(string(b[1:])); err == nil && user < users {
			return user, nil
		}
	}
	return 0, fmt.Errorf("output key %q matches no input record", b)
}

// verifyCounts checks that every count increases monotonically and ends at the correct value. If final is set, each
// count must be emitted exactly once.
func (b *bench) verifyCounts(ctx context.Context, d dataset, out string, g grouping, final bool) error {
	want, last := make([]uint16, g.counts()), make([]uint16, g.counts())
	_ = d.each(func(rec datum, _ *rand.PCG) error {
		for i, to := g.of(rec); i < to; i++ {
			want[i]++
		}
		return nil
	})
	err := b.readAll(ctx, out, func(r *kgo.Record) error {
		if final && bytes.HasPrefix(r.Key, closer) {
			return nil
		}
		i, err := g.ofKey(r.Key)
		if err != nil {
			return err
		}
		if len(r.Value) != 8 {
			return fmt.Errorf("offset %d: value %q is not an 8-byte count", r.Offset, r.Value)
		}
		n := binary.BigEndian.Uint64(r.Value)
		if n > uint64(want[i]) || n <= uint64(last[i]) || final && n != uint64(want[i]) {
			return fmt.Errorf("wrong count at output offset %d for key %q: got %d (previous count was %d, expected final count is %d)",
				r.Offset, r.Key, n, last[i], want[i])
		}
		last[i] = uint16(n)
		return nil
	})
	if err != nil {
		return err
	}
	wrong := 0
	for i := range want {
		if want[i] != last[i] {
			wrong++
		}
	}
	if wrong > 0 {
		return fmt.Errorf("%d of %d keys did not reach their expected final count: %w", wrong, len(want), errMissing)
	}
	return nil
}

// closer is the key of the records that are appended to close windows.
var closer = []byte("closer")

// verifyFinals closes the last windows and checks that each key and window has exactly one, correct result. It retries
// because Kafka Streams checks for closed windows only when a record arrives, at most once per second.
func (b *bench) verifyFinals(ctx context.Context, w runSpec, args childArgs) error {
	g := windowed{w.data, windowMs / int64(args.Overlap)}
	again := func() error { return b.closeWindows(ctx, w.data) }
	if err := again(); err != nil {
		return err
	}
	return retryWhileMissing(ctx, func() error { return b.verifyCounts(ctx, w.data, args.Out, g, true) }, again)
}

// closeWindows appends a record to each partition, 20 s past the end of the data and slightly past the previous such
// record, then waits for the output. A larger jump would make Kafka Streams expire windows before emitting them, and
// later runs read these records too.
func (b *bench) closeWindows(ctx context.Context, d dataset) error {
	cl, err := kgo.NewClient(kgo.SeedBrokers(b.addr), kgo.RecordPartitioner(kgo.ManualPartitioner()))
	if err != nil {
		return err
	}
	defer cl.Close()
	b.closers[d.Topic]++
	at := time.UnixMilli(d.Base + int64(d.N)*1000/eventRate).Add(20*time.Second + time.Duration(b.closers[d.Topic])*time.Millisecond)
	var rs []*kgo.Record
	for p := range d.Parts {
		rs = append(rs, &kgo.Record{
			Topic: d.Topic, Partition: p, Key: closer, Value: make([]byte, valueBytes), Timestamp: at, Headers: headers(),
		})
	}
	if err := cl.ProduceSync(ctx, rs...).FirstErr(); err != nil {
		return err
	}
	select {
	case <-ctx.Done():
		return ctx.Err()
	case <-time.After(verifyEvery):
		return nil
	}
}
