package restore

import (
	"context"
	"time"

	"github.com/weirstream/weir/internal/storage/savepoint"
)

// writeCorrections writes the upserts and tombstones with which a backfill corrects existing sinks. A repeated restore writes them again,
// which changes no row, because no instance has run in between.
func (r *restore) writeCorrections(ctx context.Context) error {
	for _, file := range r.manifest.Corrections() {
		topic, err := r.topics.Catalog.Topic(file.Topic)
		if err != nil {
			return err
		}
		err = r.saved.Read(ctx, file, func(rec savepoint.Record) error {
			now := time.Now().UnixMilli()
			if topic.Timed && (now-rec.Timestamp > topic.Behind/2 || rec.Timestamp-now > topic.Ahead) { // the brokers might reject it
				rec.Timestamp = now
			}
			partition, key := savepoint.SplitPlacedKey(rec.Key)
			return r.producer.send(ctx, file.Topic, partition, key, rec.Value, rec.Timestamp, rec.Headers)
		})
		if err != nil {
			return err
		}
	}
	return nil
}
