package store

import (
	"errors"
	"fmt"
	"math"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/weirstream/weir/internal/store/rowcodec"
	"github.com/weirstream/weir/serde"
)

// forKinds runs a test for each kind of store, opened on an empty partition.
func forKinds(t *testing.T, f func(t *testing.T, k storeKind, p *Partition, s store)) {
	for _, k := range storeKinds {
		t.Run(k.name, func(t *testing.T) {
			p := lease(t, tempDB(t), k.name)
			s, err := k.open(p, discardLog{}, serde.String)
			require.NoError(t, err)
			f(t, k, p, s)
		})
	}
}

func TestScansSeeTheOpenTransaction(t *testing.T) {
	forKinds(t, func(t *testing.T, k storeKind, _ *Partition, s store) {
		disablePacking(s)
		for _, key := range []string{"d", "b", "a"} {
			_, err := k.put(s, key, "1")
			require.NoError(t, err)
		}
		commitAndWrite(t, s, 1)
		require.Positive(t, evict(t, s))
		_, err := k.put(s, "b", "2")
		require.NoError(t, err)
		_, err = k.put(s, "c", "2")
		require.NoError(t, err)
		require.Equal(t, []string{"a=1", "b=2", "c=2", "d=1"}, all(t, s))
		n := 0
		require.NoError(t, s.All(func(string, *Row[string]) bool { n++; return n < 2 }))
		require.Equal(t, 2, n, "the scan stops when the callback returns false")
	})
}

func TestWriteBehindNeedsACommit(t *testing.T) {
	forKinds(t, func(t *testing.T, k storeKind, p *Partition, s store) {
		refused := func() {
			t.Helper()
			_, err := s.WriteBehind(9, math.MaxInt)
			require.ErrorContains(t, err, "store "+k.name+"s, partition 0: cannot write cached rows to disk: "+
				"the store has uncommitted changes (its last commit was number 0)")
		}
		_, err := k.put(s, "a", "1")
		require.NoError(t, err)
		refused()
		require.NoError(t, s.Flush(1, nil))
		refused()
		_, ok, err := p.Position()
		require.NoError(t, err)
		require.False(t, ok)
	})
}

func TestFlushRequiresIncreasingCommitNumbers(t *testing.T) {
	forKinds(t, func(t *testing.T, _ storeKind, _ *Partition, s store) {
		require.ErrorContains(t, s.Flush(0, nil), "cannot flush: commit sequence numbers must increase: got 0 after 0")
		commit(t, s, 3)
		require.Error(t, s.Flush(3, nil))
		require.NoError(t, s.Flush(5, nil))
		require.Error(t, s.Flush(4, nil))
		require.NoError(t, s.Flush(5, nil), "a commit may flush several times")
	})
}

// The position advances past a key that changes in every commit, and stops at the oldest unwritten change.
func TestPositionPassesHotKeys(t *testing.T) {
	forKinds(t, func(t *testing.T, k storeKind, p *Partition, s store) {
		for n := int64(1); n <= 5; n++ {
			_, err := k.put(s, "hot", fmt.Sprint(n))
			require.NoError(t, err)
			if n == 2 {
				_, err = k.put(s, "cold", "2")
				require.NoError(t, err)
			}
			commit(t, s, n)
		}
		for _, step := range []struct{ due, wrote, position int64 }{{0, 0, 0}, {1, 1, 10}, {1, 0, 10}, {2, 1, 50}} {
			n, err := s.WriteBehind(step.due, math.MaxInt)
			require.NoError(t, err)
			require.EqualValues(t, step.wrote, n, "due %d", step.due)
			pos, _, err := p.Position()
			require.NoError(t, err)
			require.Equal(t, step.position, pos.Offset, "due %d", step.due)
		}
		require.Zero(t, s.Unwritten())
	})
}

func TestNothingIsWrittenAfterRelease(t *testing.T) {
	forKinds(t, func(t *testing.T, k storeKind, p *Partition, s store) {
		_, err := k.put(s, "a", "1")
		require.NoError(t, err)
		commit(t, s, 1)
		p.Release()
		p.Release() // Release is idempotent
		again, err := p.db.Lease(Descriptor{Name: k.name + "s", Kind: k.name}, 0)
		require.NoError(t, err)
		_, err = s.WriteBehind(1, 10)
		require.ErrorContains(t, err, "store "+k.name+"s, partition 0: cannot write: the partition lease was released")
		require.ErrorContains(t, p.Restore(nil, Position{}, false), "the partition lease was released")
		require.ErrorContains(t, p.Clear(), "the partition lease was released")
		rows, err := rowsOf(again)
		require.NoError(t, err)
		require.Empty(t, rows)
	})
}

// brokenSerde cannot encode some values and cannot decode any.
type brokenSerde struct{}

func (brokenSerde) Append(dst []byte, v string) ([]byte, error) {
	if v == "bad" {
		return dst, errors.New("no such value")
	}
	return append(dst, v...), nil
}
func (brokenSerde) Decode([]byte) (string, error) { return "", errors.New("not what I wrote") }

func TestErrorsNameStoreAndKey(t *testing.T) {
	for _, k := range storeKinds {
		t.Run(k.name, func(t *testing.T) {
			p := lease(t, tempDB(t), k.name)
			s, err := k.open(p, discardLog{}, brokenSerde{})
			require.NoError(t, err)
			_, err = k.put(s, "key", "good")
			require.NoError(t, err)
			commitAndWrite(t, s, 1)
			evict(t, s)
			for _, err := range []error{
				s.All(func(string, *Row[string]) bool { return true }),
				func() error { _, err := k.put(s, "key", "good"); return err }(),
			} {
				require.ErrorContains(t, err, "store "+k.name+"s, partition 0: cannot decode the row of key")
				require.ErrorContains(t, err, "not what I wrote")
			}
			_, err = k.put(s, "other", "bad")
			require.NoError(t, err)
			err = s.Flush(2, nil)
			require.ErrorContains(t, err, "store "+k.name+"s, partition 0: cannot encode the value of key")
			require.ErrorContains(t, err, "no such value")
		})
	}
}

// Malformed changelog records must not cause panics.
func TestCorruptRows(t *testing.T) {
	for _, k := range storeKinds {
		t.Run(k.name, func(t *testing.T) {
			for _, c := range []Change{
				{Key: "", Value: nil}, {Key: "", Value: []byte{}}, {Key: "k", Value: []byte{}}, {Key: "k", Value: []byte{9, 9, 9}},
				{Key: "\x0099999999", Value: []byte{rowcodec.Version, 0, 0}},
			} {
				p := lease(t, tempDB(t), k.name)
				err := p.Restore([]Change{c}, Position{Offset: 1}, k.name == "session")
				if err != nil {
					continue
				}
				s, err := k.open(p, discardLog{}, serde.String)
				if err != nil {
					continue
				}
				_ = s.All(func(string, *Row[string]) bool { return true })
				_, _ = k.put(s, "k", "v")
			}
		})
	}
}

// disablePacking makes evicted rows leave memory directly.
func disablePacking(s store) {
	if kv, ok := s.(*KeyValue[string]); ok {
		kv.wb.packed = nil
	}
}

func TestBytesReturnToZero(t *testing.T) {
	forKinds(t, func(t *testing.T, k storeKind, _ *Partition, s store) {
		disablePacking(s) // packing would free more than requested
		for i := range 100 {
			_, err := k.put(s, fmt.Sprint(i), "some value")
			require.NoError(t, err)
		}
		require.GreaterOrEqual(t, s.Bytes(), int64(100*indexOverhead))
		require.Zero(t, evict(t, s), "dirty rows stay")
		commit(t, s, 1)
		_, err := s.WriteBehind(1, 50)
		require.NoError(t, err)
		before := s.Bytes()
		freed, err := s.Evict(1000)
		require.NoError(t, err)
		require.GreaterOrEqual(t, freed, int64(1000))
		require.Less(t, freed, int64(2000), "Evict frees little more than requested")
		require.Equal(t, before-freed, s.Bytes())
		evict(t, s)
		require.Zero(t, s.Bytes(), "unwritten rows are written and evicted")
		require.Zero(t, s.Unwritten())
		require.Len(t, all(t, s), 100)
	})
}

// A row that closes before it is written does not hold back the position.
func TestClosedRowsDoNotBlockPosition(t *testing.T) {
	forKinds(t, func(t *testing.T, k storeKind, p *Partition, s store) {
		closer, ok := s.(interface {
			Close(watermark int64, limit int, visit func(*Row[string]) error) (bool, error)
		})
		if !ok {
			return
		}
		_, err := k.put(s, "key", "v")
		require.NoError(t, err)
		commit(t, s, 1)
		_, err = closer.Close(1000, 10, func(*Row[string]) error { return nil })
		require.NoError(t, err)
		commit(t, s, 2)
		n, err := s.WriteBehind(0, 10)
		require.NoError(t, err)
		require.Zero(t, n)
		pos, _, err := p.Position()
		require.NoError(t, err)
		require.EqualValues(t, 20, pos.Offset)
	})
}
