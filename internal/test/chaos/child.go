package main

import (
	"math/rand/v2"
	"os"
	"os/signal"
	"syscall"

	"github.com/weirstream/weir/internal/runtime/hooks"
	"github.com/weirstream/weir/internal/test/chaos/process"
	"github.com/weirstream/weir/stream"
)

// fewBytes are what caches of every other run may take: rows come and go between them, their packed form and Pebble.
const fewBytes = 128 << 10

// prepare gives a child its job, the means to end itself in the middle of what that must be hit at, and a disk that can be full.
func prepare(c process.Config, cfg *stream.Config) (*stream.Topology, error) {
	if die := jobs[c.Job].KillAtWork; die != nil {
		go obey(die)
	}
	r := hooks.Replacements{FS: full()}
	if rand.IntN(2) == 0 {
		r.CacheBytes = fewBytes
	}
	hooks.Override(cfg, r)
	return jobs[c.Job].Topology(), nil
}

// obey lets the process end itself at the moment that its job must be hit at, once it is told to.
func obey(die func()) {
	told := make(chan os.Signal, 1)
	signal.Notify(told, syscall.SIGUSR1)
	for range told {
		die()
	}
}
