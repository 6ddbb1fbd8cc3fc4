package store

import (
	"math/rand/v2"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"
)

// Changelogs and savepoints hold these bytes, so they must not change.
func TestJoinChangelogFormat(t *testing.T) {
	rows := []struct {
		row        JoinRow
		headers    []kgo.RecordHeader
		key, value string
	}{
		{
			row: JoinRow{Key: "k", Side: 0, Time: -3, Value: []byte("\x00a")},
			key: "\x01k\x00\x7f\xff\xff\xff\xff\xff\xff\xfd\x00\x00\x00\x00", value: "\x01\x00\x05\x00a",
		},
		{
			row: JoinRow{Key: "k", Side: 1, Time: 300, Value: []byte("\x02b")},
			key: "\x01k\x01\x80\x00\x00\x00\x00\x00\x01\x2c\x00\x00\x00\x00", value: "\x01\x00\xd8\x04\x02b",
		},
		{
			row: JoinRow{Key: "k", Side: 1, Time: 300, Value: []byte("\x00c")}, headers: []kgo.RecordHeader{{Key: "h", Value: []byte("v")}},
			key: "\x01k\x01\x80\x00\x00\x00\x00\x00\x01\x2c\x00\x00\x00\x01", value: "\x01\x02\xd8\x04\x01\x01h\x02v\x00c",
		},
	}
	open := func(log Changelog, changes []Change) *Join {
		p, err := tempDB(t).Lease(pairs, 0)
		require.NoError(t, err)
		require.NoError(t, p.Restore(changes, Position{Offset: int64(len(changes))}, false))
		s, err := OpenJoin(p, log, wait5Ms, start)
		require.NoError(t, err)
		return s
	}

	log := &fakeLog{r: rand.New(rand.NewPCG(1, 1))}
	writer := open(log, nil)
	var want, got []Change
	for _, r := range rows {
		writer.Select([]byte(r.row.Key))
		require.NoError(t, writer.Add(r.row.Side, r.row.Time, r.headers, r.row.Value, nil, false))
		want = append(want, Change{Key: r.key, Value: []byte(r.value)})
	}
	require.NoError(t, writer.Flush(1))
	log.commit()
	for _, r := range log.records {
		got = append(got, Change{Key: r.Key, Value: r.Value})
	}
	require.Equal(t, want, got)

	reader := open(discardLog{}, want)
	require.NoError(t, reader.All(func(r *JoinRow) bool {
		require.Equal(t, rows[0].row, *r)
		require.Equal(t, rows[0].headers, reader.Headers())
		rows = rows[1:]
		return true
	}))
	require.Empty(t, rows)
}
