package engine

import "slices"

// tellOfStamps names the sources whose records have the time at which a broker got them: event time is then another than
// their writers gave, and all records that are written again look new.
func (e *Engine) tellOfStamps() {
	names := e.sources()
	slices.Sort(names)
	for _, name := range slices.Compact(names) {
		if e.catalog().Stamps(name) {
			e.cfg.Log.Warn("the timestamps of a source say when a broker got its records, and not when they were written (LogAppendTime): "+
				"event time is that, unless it is taken from values with stream.Topic.Timestamps",
				"topic", name, "message_timestamp_type", "LogAppendTime")
		}
	}
}
