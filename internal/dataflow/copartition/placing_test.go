package copartition

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/weirstream/weir/internal/dataflow/flow"
)

// byLength is a function that is nobody else's.
var byLength = &Function{"by hand", func(key []byte, n int32) int32 { return int32(key[len(key)-1]/2+key[0]) % n }}

func sample(topic string, f *Function, from, to int) *Sample {
	s := &Sample{Topic: topic, Partitions: 6}
	for i := from; i < to; i++ {
		key := fmt.Appendf(nil, "c%d", i)
		s.Add(key, f.place(key, 6))
	}
	return s
}

func TestCompare(t *testing.T) {
	a, b := "payments", "customers"
	for _, f := range []*Function{Murmur2, CRC32, FNV1a, byLength} {
		for _, g := range []*Function{Murmur2, CRC32, FNV1a, byLength} {
			for name, to := range map[string][2]*Sample{
				"the same keys": {sample(a, f, 0, 40), sample(b, g, 0, 40)},
				"other keys":    {sample(a, f, 0, 40), sample(b, g, 100, 140)},
			} {
				m := Compare(to[0], to[1])
				if f == g || name == "other keys" && f == byLength && g == byLength {
					require.Nil(t, m, "%s by %s and %s", name, f.Name, g.Name)
					continue
				}
				require.NotNil(t, m, "%s by %s and %s", name, f.Name, g.Name)
				require.NotEqual(t, m.KeyInA, m.KeyInB)
				require.Equal(t, f.place([]byte(m.Key), 6), m.KeyInA)
				require.Equal(t, g.place([]byte(m.Key), 6), m.KeyInB)
				if f != byLength {
					require.Equal(t, f.Name, m.ByA)
				}
			}
		}
	}
}

// What Weir writes itself needs no sample.
func TestCompareWithRepartitionTopic(t *testing.T) {
	own := &Sample{Topic: "app-by-customer-repartition", Partitions: 6, Written: Of(flow.Murmur2)}
	require.Nil(t, Compare(own, sample("customers", Murmur2, 0, 40)))
	require.Equal(t, CRC32.Name, Compare(own, sample("customers", CRC32, 0, 40)).ByB)
	require.NotNil(t, Compare(sample("customers", byLength, 0, 40), own))
}

// Few keys prove nothing, nor does one that was placed by hand.
func TestCompareIsCareful(t *testing.T) {
	require.Nil(t, Compare(sample("a", CRC32, 0, 2), sample("b", byLength, 10, 13)))
	require.Nil(t, Compare(&Sample{Partitions: 6}, sample("b", Murmur2, 0, 40)))
	s := sample("a", Murmur2, 0, 40)
	s.Add([]byte("by hand"), (Murmur2.place([]byte("by hand"), 6)+1)%6)
	s.Add(nil, 1)
	s.Add([]byte{}, 2)
	require.Nil(t, Compare(s, sample("b", Murmur2, 0, 40)))
	require.Nil(t, Compare(sample("b", Murmur2, 0, 40), s))
}

func TestTorn(t *testing.T) {
	s := sample("a", Murmur2, 0, 40)
	_, torn := s.Torn()
	require.False(t, torn)
	for i := range 10 {
		key := fmt.Appendf(nil, "c%d", i)
		s.Add(key, (Murmur2.place(key, 6)+1)%6)
	}
	key, torn := s.Torn()
	require.True(t, torn)
	require.NotEmpty(t, key)

	for i := range 10 * mostKeys { // tasks start again and again
		s.Add([]byte("everywhere"), int32(i%6))
	}
	require.LessOrEqual(t, len(s.moved), mostKeys)
}

// Sarama's own answers.
func TestFNV1a(t *testing.T) {
	for key, want := range map[string]int32{"a": 6, "customer": 3} {
		require.Equal(t, want, fnv1a([]byte(key), 7), key)
	}
}
