package restore

import (
	"reflect"
	"slices"

	"github.com/weirstream/weir/checkpoint"
	"github.com/weirstream/weir/internal/kafka/client"
	"github.com/weirstream/weir/internal/storage/savepoint"
)

// hasNothingNew reports whether the savepoint holds all of the target's state. The target may have lost topics or offsets.
func (r *restore) hasNothingNew(target *target) bool {
	for name, id := range target.internal {
		if t, ok := r.manifest.Topic(name); !ok || t.ID != id.String() || !slices.Equal(t.Ends, target.ends[name]) {
			return false
		}
	}
	// Without topic IDs, equal end offsets prove nothing once a restore has recreated the topics.
	identified := !slices.ContainsFunc(r.manifest.Topics, func(t savepoint.Topic) bool { return t.ID == noTopicID })
	return r.sameCluster() && !r.isFork() && identified && !target.movedFrom(r.manifest.Offsets)
}

// isAtSavepoint reports whether the target is known to have stood still since the savepoint. An offset that has expired may have moved
// before it did.
func (r *restore) isAtSavepoint(target *target) bool {
	return r.hasNothingNew(target) && !slices.ContainsFunc(r.manifest.Offsets, func(o savepoint.Offset) bool {
		_, committed := target.committed[client.Partition(o.Topic, o.Partition)]
		return o.Offset >= 0 && !committed
	})
}

// movedFrom reports whether the group has committed an offset, a watermark or a position in its lanes that is not among the saved ones.
func (t *target) movedFrom(saved []savepoint.Offset) bool {
	same := 0
	for _, o := range saved {
		if now, ok := t.committed[client.Partition(o.Topic, o.Partition)]; ok && now.At == o.Offset {
			was, _ := o.Meta()
			if is, err := checkpoint.DecodeMeta(now.Metadata); err == nil && sameEventTime(was, is) && was.Order == is.Order {
				same++
			}
		}
	}
	return same != len(t.committed)
}

// sameEventTime reports whether two offsets have the same watermarks, and the same windows closed.
func sameEventTime(a, b checkpoint.Meta) bool {
	a.Idle, a.Topic, a.Partitions, a.Order = b.Idle, b.Topic, b.Partitions, b.Order
	return reflect.DeepEqual(a, b)
}
