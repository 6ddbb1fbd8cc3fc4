// Package steadyrate tests request counts and latency with sparse input, at a steady rate, and on a backlog. It runs in simulated time, so
// the results do not depend on the machine. Only its benchmarks run in real time.
package steadyrate
