package process

import (
	"bytes"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"time"
	"unsafe"
)

// CPU returns the user and system CPU time of all threads of a process.
func CPU(pid int) (time.Duration, error) {
	const schedClock = 2 // Linux CPUCLOCK_SCHED, with nanosecond resolution
	clock := int32(^pid<<3 | schedClock)
	var ts syscall.Timespec
	if _, _, errno := syscall.Syscall(syscall.SYS_CLOCK_GETTIME, uintptr(clock), uintptr(unsafe.Pointer(&ts)), 0); errno != 0 {
		return 0, fmt.Errorf("cannot read the CPU time of process %d: %w", pid, errno)
	}
	return time.Duration(ts.Nano()), nil
}

// CompilerCPU returns the CPU time of a JVM's JIT compiler threads, in steps of 10 ms, or zero for other processes. The JVM must
// run with -XX:-UseDynamicNumberOfCompilerThreads, because threads that have exited are not counted.
func CompilerCPU(pid int) (total time.Duration) {
	const (
		tick         = 10 * time.Millisecond // USER_HZ
		user, system = 11, 12                // positions among the fields after the thread's name
	)
	threads, _ := filepath.Glob(fmt.Sprintf("/proc/%d/task/*/stat", pid))
	for _, thread := range threads {
		stat, _ := os.ReadFile(thread) // the thread may have exited
		if _, rest, ok := bytes.Cut(stat, []byte(" CompilerThre) ")); ok {
			for _, field := range strings.Fields(string(rest))[user : system+1] {
				ticks, _ := strconv.Atoi(field)
				total += time.Duration(ticks) * tick
			}
		}
	}
	return total
}

// PeakMiB returns the peak RSS of a process. It reads /proc because the value from wait4 includes the parent's RSS.
func PeakMiB(pid int) (int64, error) { return statusMiB(pid, "VmHWM:") }

// ResidentMiB returns the current RSS of a process.
func ResidentMiB(pid int) (int64, error) { return statusMiB(pid, "VmRSS:") }

func statusMiB(pid int, field string) (int64, error) {
	status, err := os.ReadFile(fmt.Sprintf("/proc/%d/status", pid))
	if err != nil {
		return 0, err
	}
	for line := range strings.Lines(string(status)) {
		if kib, ok := strings.CutPrefix(line, field); ok {
			n, err := strconv.ParseInt(strings.Fields(kib)[0], 10, 64)
			return n >> 10, err
		}
	}
	return 0, fmt.Errorf("cannot read memory usage: /proc/%d/status has no %s line", pid, field)
}
