package topics

import (
	"fmt"
	"maps"
	"slices"
)

// A GrowthError reports that a source topic has gained partitions since the application started.
type GrowthError struct {
	Matched bool // the topic is read through a pattern

	topic    string
	from, to int32
	remedy   string
}

func (e *GrowthError) Error() string {
	return fmt.Sprintf("topic %s had %d partitions when the app started, and has %d now: %s", e.topic, e.from, e.to, e.remedy)
}

// CheckGrowth returns a *GrowthError if a source has more partitions than the layout. One observation is enough,
// because partition counts never decrease. It is safe for concurrent use.
func (w *Watch) CheckGrowth(counts map[string]int32) error {
	current := func(topic string) int32 {
		if known := w.manager.Catalog.Known(topic); known != nil {
			return max(known.Partitions, counts[topic])
		}
		return counts[topic]
	}
	for _, topic := range slices.Sorted(maps.Keys(counts)) {
		if from := w.layout.Partitions(topic); counts[topic] > from {
			_, named := w.ids[topic]
			return &GrowthError{Matched: !named, topic: topic, from: from, to: counts[topic], remedy: w.growthRemedy(current)}
		}
	}
	return nil
}
