//go:build race

package state

// underRace reports whether the race detector is enabled.
const underRace = true
