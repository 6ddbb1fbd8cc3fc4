package engine

import "slices"

// warnOfLogAppendTime warns about source topics that use LogAppendTime. The broker overwrites the producer's timestamps
// there, so event time is ingestion time and republished records appear new.
func (e *Engine) warnOfLogAppendTime() {
	names := e.sourceTopics()
	slices.Sort(names)
	for _, name := range slices.Compact(names) {
		if e.catalog().Stamps(name) {
			e.cfg.Log.Warn("source topic uses LogAppendTime, so event time is the broker's append time unless it is extracted "+
				"from values with stream.Topic.Timestamps",
				"topic", name, "message_timestamp_type", "LogAppendTime")
		}
	}
}
