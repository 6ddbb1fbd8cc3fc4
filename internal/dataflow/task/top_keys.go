package task

import (
	"hash/maphash"
	"math/rand/v2"
)

const (
	keyCounters = 32   // per input and period
	exactKeys   = 1024 // records per period that are all counted, so that the shares of a slow input are exact
	sampleOneIn = 64   // lowest sampling rate. It is random, because a fixed stride could match a pattern in the input
	// MaxKeyBytes is the length at which a reported key is truncated.
	MaxKeyBytes = 256
)

var keySeed = maphash.MakeSeed()

// A KeyCount is an estimate of the number of records with one key.
type KeyCount struct {
	Key     []byte // nil for the null key
	Length  int    // before truncation
	Records int64

	hash      uint64
	inherited int64 // the part of Records that belongs to the keys that had this counter before
}

// topKeys finds frequent keys with the Space-Saving algorithm (Metwally, Agrawal and El Abbadi, 2005).
type topKeys struct {
	seen     int
	counters []KeyCount
}

func (t *topKeys) observe(key []byte) {
	// The sampling rate falls gradually, so that one sample never stands for more than 1/exactKeys of the records.
	weight := int64(min(1+t.seen/exactKeys, sampleOneIn))
	if t.seen++; weight == 1 || rand.N(weight) == 0 {
		t.add(key, weight)
	}
}

func (t *topKeys) add(key []byte, weight int64) {
	hash, least := maphash.Bytes(keySeed, key), 0
	for i := range t.counters {
		c := &t.counters[i]
		if c.hash == hash && (c.Key == nil) == (key == nil) {
			c.Records += weight
			return
		}
		if c.Records < t.counters[least].Records {
			least = i
		}
	}
	if len(t.counters) < keyCounters {
		least, t.counters = len(t.counters), append(t.counters, KeyCount{})
	}
	c := &t.counters[least]
	*c = KeyCount{Key: keyPrefix(key), Length: len(key), Records: c.Records + weight, hash: hash, inherited: c.Records}
}

// keyPrefix copies a key, so that it does not pin the fetch buffer.
func keyPrefix(key []byte) []byte {
	if key == nil {
		return nil
	}
	return append([]byte{}, key[:min(len(key), MaxKeyBytes)]...)
}

// addTo adds the counts to list. It leaves out what a counter inherited: otherwise every key of an even distribution would
// appear to have 1/32 of the records.
func (t *topKeys) addTo(list []KeyCount) []KeyCount {
next:
	for _, c := range t.counters {
		c.Records, c.inherited = c.Records-c.inherited, 0
		for i := range list {
			if list[i].hash == c.hash && (list[i].Key == nil) == (c.Key == nil) {
				list[i].Records += c.Records
				continue next
			}
		}
		list = append(list, c)
	}
	return list
}
