package describe

// ExitConfig is the exit code of a job with an invalid configuration or topology, which a restart cannot fix. It is
// EX_CONFIG from sysexits.h, because the Go runtime already uses 2 for panics.
const ExitConfig = 78
