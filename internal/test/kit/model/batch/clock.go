package batch

// LoadTime is the wall-clock time at which the run of a Recent job starts. Other jobs have much earlier event times, and start later.
const LoadTime = 946_684_800_000

// Value returns the record's value, which includes its event time.
func (in Input) Value() int64 { return in.Time%LoadTime*1000 + in.Payload }

// TimeOf returns the event time in the value of an Input.
func (j *Job) TimeOf(value int64) int64 {
	if j.Recent {
		return value/1000 + LoadTime
	}
	return value / 1000
}

// KafkaTime returns the Kafka timestamp of the records of a source with Timestamps. It is later than all event times.
func (j *Job) KafkaTime() int64 {
	ms := int64(LoadTime)
	for _, in := range j.Records {
		ms = max(ms, in.Time+1)
	}
	return ms
}

// HeartbeatTime returns a time that is later than every deadline. In a Recent job it is not much later, because a run waits for it.
func (j *Job) HeartbeatTime() int64 {
	if !j.Recent {
		return LoadTime + 600_000
	}
	ms := j.KafkaTime()
	for _, n := range j.Nodes {
		length := n.A + n.B
		if n.Window() == Hopping || n.Window() == Cumulative {
			length = n.A * n.B
		}
		ms += 2 * (length + n.Grace + 1)
	}
	return ms
}

// LastDeadline returns an upper bound for the task watermarks at which results are due. The heartbeats are as far beyond it again, because
// the same durations delay their watermark.
func (j *Job) LastDeadline() int64 { return (j.KafkaTime() + j.HeartbeatTime()) / 2 }
