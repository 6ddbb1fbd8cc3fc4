package store

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/weirstream/weir/serde"
)

func processor(variables ...Declared) Descriptor {
	d := Descriptor{Name: "p", Kind: Processing, Key: "string", Pieces: map[string]Piece{}}
	for _, p := range variables {
		name, piece := Name(p)
		d.Pieces[name] = piece
	}
	return d
}

// State variables can be added and removed between runs, but cannot change their kind or encoding.
func TestStateVariablesCanBeAddedAndRemoved(t *testing.T) {
	db := tempDB(t)
	value := func(ttl time.Duration) Declared { return NewValue("a", serde.String, ttl) }
	leased := func(variables ...Declared) (*Pieces, *Partition) {
		p, err := db.Lease(processor(variables...), 0)
		require.NoError(t, err)
		s, err := OpenPieces(p, discardLog{}, variables)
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
	v := value(0).(*Value[string])
	s, p := leased(v)
	write(s, 1, func() { v.Set("kept") })
	p.Release()

	timer := NewTimer("t", EventTime)
	s, p = leased(value(0), timer)
	write(s, 1, func() { timer.Set(7) })
	p.Release()

	v = value(0).(*Value[string]) // this run does not declare the timer
	s, p = leased(v)
	require.EqualValues(t, 7, s.NextEvent(), "the undeclared timer is still indexed")
	_, ok, _, err := s.Ring(EventTime, 10, 5)
	require.NoError(t, err)
	require.False(t, ok, "an undeclared timer does not fire")
	s.Begin([]byte("k"), 6, 0, false)
	kept, ok := v.Get()
	require.True(t, ok)
	require.Equal(t, "kept", kept)
	require.NoError(t, s.End())
	p.Release()

	_, err = db.Lease(processor(NewList("a", serde.String, 0)), 0)
	require.ErrorContains(t, err, `kind of a is now "list" but was "value"`)
	_, err = db.Lease(processor(NewValue("a", serde.Int64, 0)), 0)
	require.ErrorContains(t, err, `encoding of a is now "int64" but was "string"`)

	for _, variables := range [][]Declared{
		{value(0), NewTimer("t", EventTime)}, // the timer is declared again
		{value(time.Second)},                 // the value gains a TTL
	} {
		_, p := leased(variables...)
		_, ok, err = p.Position()
		require.NoError(t, err)
		require.False(t, ok, "missing index entries force a restore")
		require.NoError(t, p.Restore(nil, Position{Offset: 1}, false))
		p.Release()
	}
	_, p = leased(value(time.Hour))
	_, ok, err = p.Position()
	require.NoError(t, err)
	require.True(t, ok, "a longer TTL needs no restore")
}

// The deadline that a restore derives from an encoded row equals the deadline of the decoded row.
func TestEncodedDeadlinesMatchDecoded(t *testing.T) {
	db := tempDB(t)
	v, plain := NewValue("v", serde.String, 7*time.Millisecond), NewValue("plain", serde.String, 0)
	l, m := NewList("l", serde.String, 9*time.Millisecond), NewMap("m", serde.String, serde.String, 3*time.Millisecond)
	timer, wall := NewTimer("t", EventTime), NewTimer("w", WallTime)
	series := NewSeries("s", serde.String, 4*time.Millisecond)
	shared := NewTaskMap("shared", serde.String, serde.String, 5*time.Millisecond)
	event, clock := NewSchedule("event", EventTime, 7), NewSchedule("clock", WallTime, 9)
	variables := []Declared{v, plain, l, m, timer, wall, series, shared, event, clock}
	p, err := db.Lease(processor(variables...), 0)
	require.NoError(t, err)
	s, err := OpenPieces(p, discardLog{}, variables)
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
	require.False(t, PutInSeries(series, time.UnixMilli(-104), "x"))
	require.True(t, PutInSeries(series, time.UnixMilli(-103), "x"))
	shared.Put("x", "y")
	require.NoError(t, s.End())
	rows := 0
	require.NoError(t, s.All(func(key string, r *Row[cell]) bool {
		rows++
		value, err := s.wb.encode(baseOf(r))
		require.NoError(t, err)
		want, due := s.kv.due.deadline(baseOf(r))
		got, ok, err := p.desc.deadline(key, value)
		require.NoError(t, err)
		require.Equal(t, due, ok, key)
		if due {
			require.Equal(t, want, got, key)
		}
		if name, _, _, _ := splitVariableKey(key); !OfTask(s.declared[name]) {
			require.Equal(t, "key\x00with zero", PieceKey(key))
		}
		return true
	}))
	require.Equal(t, 12, rows)
}
