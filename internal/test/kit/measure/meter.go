package measure

import (
	"errors"
	"runtime"
	"time"

	"github.com/weirstream/weir/internal/test/kit/proc"
)

// A Meter measures a job and its brokers from outside, by their process IDs. Only Linux reveals the CPU time and the memory of another
// process, so they are zero elsewhere.
type Meter struct {
	Job     int
	Brokers []int
}

// A Usage is what a job and its brokers have used. JIT compilation ends in a long-running process, but not within a benchmark, so it is
// left out of Job and Brokers.
type Usage struct {
	Job, Compiler, Brokers time.Duration // CPU time

	// Only Measure sets these.
	Elapsed time.Duration
	PeakMiB int64
}

// Total returns the CPU times since the processes started.
func (m Meter) Total() (u Usage, err error) {
	if runtime.GOOS != "linux" {
		return u, nil
	}
	for _, pid := range m.Brokers {
		used, _, err := proc.SplitCPU(pid)
		if err != nil {
			return u, err
		}
		u.Brokers += used
	}
	u.Job, u.Compiler, err = proc.SplitCPU(m.Job)
	return u, err
}

// Since returns the CPU times that were used after an earlier total.
func (u Usage) Since(before Usage) Usage {
	return Usage{Job: u.Job - before.Job, Compiler: u.Compiler - before.Compiler, Brokers: u.Brokers - before.Brokers}
}

// Measure returns the usage while do runs.
func (m Meter) Measure(do func() error) (Usage, error) {
	before, err := m.Total()
	if err != nil {
		return Usage{}, err
	}
	peak, began := watchMemory(m.Job), time.Now()
	err = do()
	elapsed := time.Since(began)
	after, readErr := m.Total()
	u := after.Since(before)
	u.Elapsed, u.PeakMiB = elapsed, peak()
	return u, errors.Join(err, readErr)
}

// watchMemory samples the RSS of a process until the returned function is called for the maximum, in MiB.
func watchMemory(pid int) (stop func() int64) {
	peak := make(chan int64)
	go func() {
		tick := time.NewTicker(50 * time.Millisecond)
		defer tick.Stop()
		for most := int64(0); ; {
			now, _ := proc.ResidentMiB(pid) // an early exit fails the run
			most = max(most, now)
			select {
			case peak <- most:
				return
			case <-tick.C:
			}
		}
	}()
	return func() int64 { return <-peak }
}
