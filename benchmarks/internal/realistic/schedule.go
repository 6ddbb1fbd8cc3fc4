package realistic

import (
	"slices"
	"strconv"
	"time"
)

// loadsByApplication returns the loads, warm-ups included, of each application of a run.
//
// An LSM tree defers compactions until enough has been written, so no pause keeps one load from paying for the rows of another. If the job
// writes state, no measured load therefore follows another one that has input. A warm-up fills the new state, so that rows also expire.
func (s settings) loadsByApplication(w workload) [][]string {
	first := []string{jitLoad, warmUpLoad}
	if !w.writesState {
		return [][]string{append(first, s.loads...)}
	}
	for _, load := range []string{idleLoad, backlogLoad} {
		if slices.Contains(s.loads, load) {
			first = append(first, load)
		}
	}
	all := [][]string{first}
	for _, load := range s.loads {
		if !slices.Contains(first, load) {
			all = append(all, []string{warmUpLoad, load})
		}
	}
	return all
}

// settleTime returns the unmeasured time at the start of a steady load. If the job writes state, the measurement begins when it writes
// rows as fast as they arrive.
func (s settings) settleTime(w workload) time.Duration {
	if w.writesState {
		return max(s.settle, s.writeDelay)
	}
	return s.settle
}

// compactionRate is the rate at which Weir's join compacts L0 about every 40 s. A few seconds would include all of that work or none.
const compactionRate = 20_000

// steadyTime returns the measured time of a steady load.
func (s settings) steadyTime(w workload, rate int) time.Duration {
	if w.writesState && rate >= compactionRate {
		return max(s.steady, s.compactionCycle)
	}
	return s.steady
}

func (s settings) steadyRecords(w workload, rate int) float64 {
	return float64(rate) * (s.settleTime(w) + s.steadyTime(w, rate)).Seconds()
}

func (s settings) jitRecords() float64 { return eventRate * s.jitWarmUp.Seconds() }

// inputRecords returns an upper bound for the records of all loads.
func (s settings) inputRecords(w workload) float64 {
	records := s.jitRecords() + float64(s.warmUp)*float64(len(s.loadsByApplication(w))) + float64(s.records)
	for _, load := range s.loads {
		rate, _ := strconv.Atoi(load) // 0 unless the load is steady
		records += s.steadyRecords(w, rate)
	}
	return records
}
