// Package scale tests how the requests and bytes of a job grow with its partitions, workers and instances. It runs in simulated time, so
// the results do not depend on the machine. With -v it prints them, and -partitions and -workers select other sizes.
package scale
