package main

import (
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/serde"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/window"
)

const (
	recordsPerKey = 3
	// keyStride is a prime, so that its multiples visit every key once per round, in no order of the keys.
	keyStride = 2_654_435_761
)

// liveKeys shows what a count costs once its rows no longer fit the limit. Each key is updated after all others have been.
func liveKeys(name string, keys, limitMiB int) scenario {
	return scenario{
		name: name, records: recordsPerKey * keys, outputs: keys, limitMiB: limitMiB,
		record: func(name string, i int) *kgo.Record {
			return &kgo.Record{Topic: name + ".left", Key: fmt.Append(nil, int64(i)*keyStride%int64(keys)), Value: []byte("v"), Timestamp: start}
		},
		build: func(left, _ func() input) stream.Stream[string, int64] {
			return left().GroupByKey().Windowed(window.Tumbling(time.Hour)).Count("counts").Final().SelectKeyRecord(plainKey[int64])
		},
		verify: func(r *kgo.Record) error {
			if count, err := serde.Int64.Decode(r.Value); err != nil || count != recordsPerKey {
				return fmt.Errorf("the count of key %s is %x, want %d", r.Key, r.Value, recordsPerKey)
			}
			return nil
		},
	}
}
