// Package upgrade tests what may change in a job that has run, as docs/changing.md
// tells it: the topology, and the version of Weir.
package upgrade
