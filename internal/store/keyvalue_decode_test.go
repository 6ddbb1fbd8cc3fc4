package store

import (
	"errors"
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/weirstream/weir/serde"
)

// A flakySerde fails to decode while err is set.
type flakySerde struct {
	serde.Serde[string]
	err error
}

func (m *flakySerde) Decode(b []byte) (string, error) {
	if m.err != nil {
		return "", m.err
	}
	return m.Serde.Decode(b)
}

// A row can be updated after a failed read from Pebble, from a packed page or from the spill file.
func TestRowSurvivesTransientDecodeError(t *testing.T) {
	const rows = 1000
	where := func(s *KeyValue[string], key string) string {
		e, found := s.wb.packed.Find([]byte(key))
		switch {
		case s.kv.rows[key] != nil:
			return "in the cache"
		case !found:
			return "in Pebble"
		case e.Spilled:
			return "in the file"
		}
		return "packed"
	}
	for _, name := range []string{"in Pebble", "in the file", "packed"} {
		t.Run(name, func(t *testing.T) {
			value := &flakySerde{Serde: serde.String}
			s, err := OpenKeyValue(lease(t, tempDB(t), "key-value"), discardLog{}, value)
			require.NoError(t, err)
			set := func(key, value string) {
				r, _, err := s.Upsert([]byte(key))
				require.NoError(t, err)
				r.Value = value
				s.Touch(r)
			}
			for i := range rows {
				set(fmt.Sprint(i), "old")
			}
			commit := func(n int64) {
				require.NoError(t, s.Flush(n, nil))
				s.Committed(n, Position{Offset: n * 10_000})
				_, err := s.WriteBehind(n, rows)
				require.NoError(t, err)
			}
			commit(1)
			if name == "in Pebble" {
				s.wb.part.spill.failed = true
			}
			key := ""
			for range 10 {
				_, err = s.Evict(s.Bytes() / 3)
				require.NoError(t, err)
				for i := range rows {
					if where(s, fmt.Sprint(i)) == name {
						key = fmt.Sprint(i)
					}
				}
				if key != "" {
					break
				}
			}
			require.NotEmpty(t, key)

			value.err = errors.New("the registry is unavailable")
			_, err = s.Get([]byte(key))
			require.ErrorIs(t, err, value.err)
			value.err = nil
			set(key, "new")
			for n := int64(2); n < 4; n++ {
				evict(t, s)
				r, err := s.Get([]byte(key))
				require.NoError(t, err)
				require.Equal(t, "new", r.Value)
				commit(n)
			}
		})
	}
}
