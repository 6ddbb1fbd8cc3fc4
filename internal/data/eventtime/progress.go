package eventtime

// Progress is the watermark and idle status that a task reports to the readers of a repartition topic.
type Progress struct {
	Task      int32 // number of the upstream task, in [0, Tasks)
	Tasks     int32 // number of tasks in the upstream sub-topology
	Watermark int64 // milliseconds since the epoch, None or Infinite
	Idle      bool  // until the task reads another record, only a wall-clock timer can make it send one
}
