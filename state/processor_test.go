package state

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/weirstream/weir/serde"
)

func processor(pieces ...Declared) Descriptor {
	d := Descriptor{Name: "p", Kind: Processing, Key: "string", Pieces: map[string]Piece{}}
	for _, p := range pieces {
		name, piece := Name(p)
		d.Pieces[name] = piece
	}
	return d
}

// A processor may have more state tomorrow than today, or less, but none of
// another kind.
func TestPiecesMayBeAdded(t *testing.T) {
	db := tempDB(t)
	value := func(opts ...Option) Declared { return NewValue("a", serde.String, opts...) }
	leased := func(pieces ...Declared) (*Pieces, *Partition) {
		p, err := db.Lease(processor(pieces...), 0)
		require.NoError(t, err)
		s, err := OpenPieces(p, discardLog{}, pieces)
		require.NoError(t, err)
		return s, p
	}
	write := func(s *Pieces, n int64, f func()) {
		s.Begin([]byte("k"), 5, 0, false)
		f()
		require.NoError(t, s.End())
		require.NoError(t, s.Flush(n, nil))
		s.Committed(n, Position{Offset: n, Wall: 1})
		_, err := s.WriteBehind(n, 100)
		require.NoError(t, err)
	}
	v := value().(*Value[string])
	s, p := leased(v)
	write(s, 1, func() { v.Set("kept") })
	p.Release()

	timer := NewTimer("t", EventTime)
	s, p = leased(value(), timer)
	write(s, 1, func() { timer.Set(7) })
	p.Release()

	v = value().(*Value[string]) // the timer is left out for a while
	s, p = leased(v)
	require.EqualValues(t, 7, s.NextEvent(), "there is a hint to what was left out")
	_, ok, _, err := s.Ring(EventTime, 10, 5)
	require.NoError(t, err)
	require.False(t, ok, "which does not ring")
	s.Begin([]byte("k"), 6, 0, false)
	kept, ok := v.Get()
	require.True(t, ok)
	require.Equal(t, "kept", kept)
	require.NoError(t, s.End())
	p.Release()

	_, err = db.Lease(processor(NewList("a", serde.String)), 0)
	require.ErrorContains(t, err, `its kind of a is "list" here and "value" there`)
	_, err = db.Lease(processor(NewValue("a", serde.Int64)), 0)
	require.ErrorContains(t, err, `its encoding of a is "int64" here and "string" there`)

	for _, pieces := range [][]Declared{
		{value(), NewTimer("t", EventTime)}, // what was left out has come back
		{value(TTL(time.Second))},           // it has a time to live now
	} {
		_, p := leased(pieces...)
		_, ok, err = p.Position()
		require.NoError(t, err)
		require.False(t, ok, "rows that lack hints are restored anew")
		require.NoError(t, p.Restore(nil, Position{Offset: 1}, false))
		p.Release()
	}
	_, p = leased(value(TTL(time.Hour)))
	_, ok, err = p.Position()
	require.NoError(t, err)
	require.True(t, ok, "another time to live takes no restore")
}

// What is read of a row's bytes when it is restored is what the store says of the
// row itself.
func TestDeadlinesAsEncoded(t *testing.T) {
	db := tempDB(t)
	v, plain := NewValue("v", serde.String, TTL(7*time.Millisecond)), NewValue("plain", serde.String)
	l, m := NewList("l", serde.String, TTL(9*time.Millisecond)), NewMap("m", serde.String, serde.String, TTL(3*time.Millisecond))
	timer, wall := NewTimer("t", EventTime), NewTimer("w", WallTime)
	series := NewSeries("s", serde.String, 4*time.Millisecond)
	shared := NewTaskMap("shared", serde.String, serde.String, TTL(5*time.Millisecond))
	event, clock := NewSchedule("event", EventTime, 7), NewSchedule("clock", WallTime, 9)
	pieces := []Declared{v, plain, l, m, timer, wall, series, shared, event, clock}
	p, err := db.Lease(processor(pieces...), 0)
	require.NoError(t, err)
	s, err := OpenPieces(p, discardLog{}, pieces)
	require.NoError(t, err)
	s.Clock(1000)
	require.NoError(t, s.Arm(12))
	s.Begin([]byte("key\x00with zero"), -5, -100, false)
	v.Set("x")
	plain.Set("x")
	l.Append("x")
	m.Put("", "x")
	m.Put("\x00", "x")
	timer.Every(10)
	wall.Set(1 << 50)
	require.False(t, series.Put(time.UnixMilli(-104), "x"))
	require.True(t, series.Put(time.UnixMilli(-103), "x"))
	shared.Put("x", "y")
	require.NoError(t, s.End())
	rows := 0
	require.NoError(t, s.All(func(key string, r *Row[cell]) bool {
		rows++
		value, err := s.encode(r)
		require.NoError(t, err)
		want, due := s.due.deadline(r)
		got, ok, err := p.desc.deadline(key, value)
		require.NoError(t, err)
		require.Equal(t, due, ok, key)
		if due {
			require.Equal(t, want, got, key)
		}
		if name, _, _, _ := splitPiece(key); !OfTask(s.declared[name]) {
			require.Equal(t, "key\x00with zero", PieceKey(key))
		}
		return true
	}))
	require.Equal(t, 12, rows)
}
