package store

import (
	"fmt"
	"maps"
	"math"
	"math/rand/v2"
	"slices"
)

// expiringSubject drives a KeyValue store whose rows expire.
type expiringSubject struct {
	*keyValueSubject
	now, savedNow int64
}

const modelTTL = 40

func newExpiringSubject() *expiringSubject {
	return &expiringSubject{keyValueSubject: newKeyValueSubject(false), now: -50, savedNow: -50}
}

func (s *expiringSubject) ttl() int64 { return modelTTL }

func (s *expiringSubject) change(r *rand.Rand) error {
	if r.IntN(3) > 0 {
		return s.keyValueSubject.change(r)
	}
	return s.expire(s.now + r.Int64N(5))
}

// expire deletes the due rows and compares their order with the model.
func (s *expiringSubject) expire(to int64) error {
	s.now = to
	var want []string
	next := int64(math.MaxInt64)
	for k, m := range s.live {
		if m.time+modelTTL <= to {
			want = append(want, fmt.Sprintf("%09d %s", m.time+modelTTL+1000, k))
			delete(s.live, k)
		} else {
			next = min(next, m.time+modelTTL)
		}
	}
	slices.Sort(want)
	var got []string
	for {
		row, at, err := s.Due(Expiry, to)
		if err != nil {
			return err
		}
		if row == nil {
			break
		}
		if !s.IsExpired(row, to) || s.IsExpired(row, at-1) {
			return fmt.Errorf("row %q of time %d is due at %d", row.key, row.Time, at)
		}
		got = append(got, fmt.Sprintf("%09d %s", at+1000, row.key))
		s.Remove(row)
	}
	if !slices.Equal(got, want) {
		return fmt.Errorf("expired by %d: %q, want %q", to, got, want)
	}
	if d := s.NextDue(Expiry); d <= to || d > next {
		return fmt.Errorf("at %d, the next row is due at %d; the store says %d", to, next, d)
	}
	return nil
}

func (s *expiringSubject) save() {
	s.keyValueSubject.save()
	s.savedNow = s.now
}

func (s *expiringSubject) revert() {
	s.keyValueSubject.revert()
	s.now = s.savedNow
}

// indexEntries returns the expected and actual time index entries. All rows must be written.
func (s *expiringSubject) indexEntries() (want, got []string, err error) {
	for k, m := range maps.All(s.live) {
		want = append(want, indexKey(Deadline{Expiry, m.time + modelTTL}, k))
	}
	err = s.wb.part.scan(indexKind, "", "", func(k, _ []byte) (bool, error) {
		got = append(got, string(k))
		return true, nil
	})
	return want, got, err
}
