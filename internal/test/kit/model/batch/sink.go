package batch

import (
	"fmt"
	"maps"
	"slices"
)

// A Sink is the expected content of an output topic.
type Sink struct {
	// Unmodeled says why the interpreter cannot compute the content, although it must be the same in every run. Such a sink accepts
	// anything; see Result.WithReplay.
	Unmodeled string

	records  []record
	loose    bool
	expiring []Record

	atLeastOnce bool
	repetition  repetition
}

func (j *Job) sinkOf(node int, f flow) Sink {
	s := Sink{records: f.written().records, loose: f.loose, expiring: f.expiring, atLeastOnce: j.AtLeastOnce}
	if j.AtLeastOnce {
		s.repetition = j.repetitionOf(node)
		require(s.repetition != arbitrary, "a repeated record changes a result in any direction")
	}
	return s
}

// AddedLater returns what is expected of the sink if a backfill adds it to a running job. That may read a table from its changelog, and
// so gives the sink the present rows, without those that have expired.
func (s Sink) AddedLater() Sink {
	s.expiring = nil
	return s
}

// Check compares the committed records of the topic, in offset order, with the expected ones.
func (s Sink) Check(got []Record) error {
	if s.Unmodeled != "" {
		return nil
	}
	for _, want := range s.expiring {
		if !slices.ContainsFunc(got, func(r Record) bool { return r.Key == want.Key && r.Value == want.Value && !r.Deleted }) {
			return fmt.Errorf("%v was not emitted before it expired: got %v", want, got)
		}
	}
	if s.atLeastOnce {
		return s.checkNothingLost(got)
	}
	if s.loose {
		return s.checkLatest(got)
	}
	extra := slices.Clone(got)
	var missing []Record
	for _, optional := range []bool{false, true} {
		for _, r := range s.records {
			switch i := slices.Index(extra, r.Record); {
			case r.optional != optional:
			case i >= 0:
				extra = slices.Delete(extra, i, i+1)
			case !optional:
				missing = append(missing, r.Record)
			}
		}
	}
	if len(missing)+len(extra) > 0 {
		return fmt.Errorf("missing %v, unexpected %v", missing, extra)
	}
	return s.checkOrder(got)
}

// checkOrder checks guarantee P2 for the keys whose order is defined.
func (s Sink) checkOrder(got []Record) error {
	for _, group := range byKey(s.records) {
		have := slices.DeleteFunc(slices.Clone(got), func(r Record) bool { return r.Key != group[0].Key })
		same := func(a Record, b record) bool { return a == b.Record }
		if inOneLane(group) && len(have) == len(group) && !slices.EqualFunc(have, group, same) {
			return fmt.Errorf("the records of key %s are out of order: %v", group[0].Key, have)
		}
	}
	return nil
}

func (s Sink) checkLatest(got []Record) error {
	if want, have := s.latest(), latest(got); !maps.Equal(want, have) {
		return fmt.Errorf("the last updates are %v, want %v", have, want)
	}
	return nil
}

func (s Sink) latest() map[string]int64 {
	var all []Record
	for _, r := range s.records {
		all = append(all, r.Record)
	}
	return latest(all)
}

func latest(records []Record) map[string]int64 {
	rows := map[string]int64{}
	for _, r := range records {
		if rows[r.Key] = r.Value; r.Deleted {
			delete(rows, r.Key)
		}
	}
	return rows
}
