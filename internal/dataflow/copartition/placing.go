// Package copartition finds out from samples of keys by which function the writers of
// a topic place them on partitions. What is joined must be placed alike, or equal
// keys do not meet, which nobody notices: there are fewer results.
package copartition

import (
	"hash/fnv"
	"math"

	"github.com/weirstream/weir/internal/dataflow/flow"
)

// A Function places keys on partitions.
type Function struct {
	Name  string // with those who use it
	place func(key []byte, n int32) int32
}

// The functions that clients use unless told otherwise.
var (
	Murmur2 = &Function{"murmur2, as Java clients do", flow.Murmur2.Place}
	CRC32   = &Function{"CRC32, as librdkafka and the clients built on it do", flow.CRC32.Place}
	FNV1a   = &Function{"FNV-1a, as Sarama does", fnv1a}

	functions = []*Function{Murmur2, CRC32, FNV1a}
)

// Of returns the function of a topic that Weir writes.
func Of(p flow.Partitioner) *Function {
	if p.Base() == flow.CRC32 {
		return CRC32
	}
	return Murmur2
}

// fnv1a is Sarama's: it takes the absolute value of the remainder, and not of the
// hash.
func fnv1a(key []byte, n int32) int32 {
	h := fnv.New32a()
	_, _ = h.Write(key)
	p := int32(h.Sum32()) % n
	if p < 0 {
		return -p
	}
	return p
}

// A Sample is some keys of one topic, and the partitions that they were found on.
type Sample struct {
	Topic      string
	Partitions int32
	Written    *Function // by Weir: no keys are needed; nil for other topics

	placed map[string]int32
	moved  []string // keys that were found on another partition before
}

// mostKeys is how many keys of a topic are looked at.
const mostKeys = 2000

// Add takes the key of a record into account. Records without a key, or with an
// empty one, may be anywhere.
func (s *Sample) Add(key []byte, partition int32) {
	if len(key) == 0 {
		return
	}
	before, known := s.placed[string(key)]
	switch {
	case known && before != partition:
		if len(s.moved) < mostKeys { // a task samples keys each time that it starts
			s.moved = append(s.moved, string(key))
		}
	case !known && len(s.placed) < mostKeys:
		if s.placed == nil {
			s.placed = map[string]int32{}
		}
		s.placed[string(key)] = partition
	}
}

// surely is how unlikely a coincidence must be to be none.
const surely = 1e-5

// Enough reports whether there are as many keys as it takes to tell by which of the known functions they are placed.
func (s *Sample) Enough() bool {
	return s.Written != nil || math.Pow(float64(s.Partitions), -float64(len(s.placed))) <= surely
}

// function returns the known function that has placed all keys, nil if none has, or
// if that may be chance.
func (s *Sample) function() *Function {
	if s.Written != nil || !s.Enough() {
		return s.Written
	}
	for _, f := range functions {
		if len(s.against(f)) == 0 {
			return f
		}
	}
	return nil
}

// by names the function of a sample, or the only one that fits the few keys there are.
func (s *Sample) by(f *Function) string {
	if f != nil {
		return f.Name
	}
	name := ""
	for _, f := range functions {
		if len(s.placed) < 3 || len(s.against(f)) > 0 {
			continue
		}
		if name != "" {
			return ""
		}
		name = f.Name
	}
	return name
}

// against returns the keys that are not where a function places them.
func (s *Sample) against(f *Function) (keys []string) {
	for key, p := range s.placed {
		if f.place([]byte(key), s.Partitions) != p {
			keys = append(keys, key)
		}
	}
	return keys
}

// A Mismatch is what tells that equal keys of two topics, or of one, are on
// different partitions.
type Mismatch struct {
	A, B           string // topics
	ByA, ByB       string // the functions that they are placed by, empty if not known
	Key            string // one that is on another partition in B
	KeyInA, KeyInB int32  // where it is, or would be
}

// Compare returns how two topics differ in where they place keys, nil if they do
// not, as far as can be told. Each may be placed by a function that nobody knows,
// if it is the same.
func Compare(a, b *Sample) *Mismatch {
	m := &Mismatch{A: a.Topic, B: b.Topic}
	fa, fb := a.function(), b.function()
	m.ByA, m.ByB = a.by(fa), b.by(fb)
	if fa != nil && fa == fb {
		return nil
	}
	both, apart := 0, 0
	for key, at := range a.placed {
		if other, ok := b.placed[key]; ok {
			if both++; other != at {
				apart++
				m.Key, m.KeyInA, m.KeyInB = key, at, other
			}
		}
	}
	if both > 0 && (apart > 0 || fa == nil && fb == nil) {
		return m.unless(4*apart < both) // a few were placed by hand
	}
	if fb != nil && a.strays(fb, m) {
		m.KeyInA, m.KeyInB = a.placed[m.Key], fb.place([]byte(m.Key), b.Partitions)
		return m
	}
	if fa != nil && b.strays(fa, m) {
		m.KeyInA, m.KeyInB = fa.place([]byte(m.Key), a.Partitions), b.placed[m.Key]
		return m
	}
	return nil
}

func (m *Mismatch) unless(alike bool) *Mismatch {
	if alike {
		return nil
	}
	return m
}

// strays reports whether so many keys are not where a function places them that
// they were placed by another, and names one.
func (s *Sample) strays(f *Function, m *Mismatch) bool {
	keys := s.against(f)
	if len(keys) < 3 || 4*len(keys) < len(s.placed) {
		return false
	}
	m.Key = keys[0]
	return true
}

// Torn returns a key that a topic has on several partitions, if many are so: its
// writers do not agree, or it has more partitions than it had.
func (s *Sample) Torn() (key string, torn bool) {
	if len(s.moved) < 3 || 10*len(s.moved) < len(s.placed) {
		return "", false
	}
	return s.moved[0], true
}
