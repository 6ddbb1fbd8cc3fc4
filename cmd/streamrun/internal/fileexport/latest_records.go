package fileexport

import (
	"crypto/sha256"
	"errors"
	"fmt"

	"github.com/twmb/franz-go/pkg/kgo"
)

// maxKeys limits the memory of ?latest to about 1 GiB.
var maxKeys = 10_000_000

type keyHash [16]byte

func hashOf(key []byte) keyHash {
	sum := sha256.Sum256(key)
	return keyHash(sum[:])
}

type position struct {
	partition  int32
	offset, ms int64
}

// latestOf reads the records once, and returns those that are the last of their key and not tombstones. If a key occurs in several
// partitions, the one whose last record has the latest timestamp counts. The records of each partition must be adjacent.
func latestOf(all records) (records, error) {
	last := map[keyHash]position{}
	earlier := map[keyHash]position{} // of the keys that occur in several partitions: the best of those before the current one
	err := all(func(r *kgo.Record) error {
		if r.Key == nil {
			return errors.New("the record has no key, but the option ?latest saves the last record of each key: remove ?latest")
		}
		hash := hashOf(r.Key)
		previous, known := last[hash]
		if !known && len(last) == maxKeys {
			return fmt.Errorf("the topic has more than %d keys, which is too many for ?latest: remove ?latest, add ?key= to save the "+
				"keys in a column, and select the last row of each key from the file yourself", maxKeys)
		}
		if best, ok := earlier[hash]; known && previous.partition != r.Partition && (!ok || best.ms <= previous.ms) {
			earlier[hash] = previous
		}
		last[hash] = position{r.Partition, r.Offset, r.Timestamp.UnixMilli()}
		return nil
	})
	for hash, best := range earlier {
		if best.ms > last[hash].ms {
			last[hash] = best
		}
	}
	return func(visit func(*kgo.Record) error) error {
		return all(func(r *kgo.Record) error {
			if at := last[hashOf(r.Key)]; at.partition != r.Partition || at.offset != r.Offset || r.Value == nil {
				return nil
			}
			return visit(r)
		})
	}, err
}
