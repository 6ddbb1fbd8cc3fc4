package database

import (
	"fmt"
	"log/slog"
	"sync"
	"time"
)

// A health is how a database is, over all the logs that the instance follows for it: its trouble is said once, and not by each.
type health struct {
	name string
	log  *slog.Logger

	mu      sync.Mutex
	failing map[int32]error // by partition
	since   time.Time
}

// fails notes that a partition of the log cannot be followed for now.
func (h *health) fails(partition int32, err error) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if len(h.failing) == 0 {
		h.since = time.Now()
		h.log.Warn("a database does not take what it is to hold: that waits in its log, and is tried again", "into", h.name, "error", err)
	}
	h.failing[partition] = err
}

// forget notes that a partition is not to be followed any more.
func (h *health) forget(partition int32) {
	h.mu.Lock()
	defer h.mu.Unlock()
	delete(h.failing, partition)
}

// well notes that a partition is followed.
func (h *health) well(partition int32) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if _, failed := h.failing[partition]; !failed {
		return
	}
	if delete(h.failing, partition); len(h.failing) == 0 {
		h.log.Info("the database takes what it is to hold again", "into", h.name, "after", time.Since(h.since).Round(time.Millisecond))
	}
}

// trouble is what the database waits for to pass, nil if it is well.
func (h *health) trouble() error {
	h.mu.Lock()
	defer h.mu.Unlock()
	for _, err := range h.failing {
		return fmt.Errorf("the database of %s, since %s: %w", h.name, h.since.UTC().Format(time.RFC3339), err)
	}
	return nil
}

// Trouble is what one of the databases waits for, nil if all are well.
func (k *Keeper) Trouble() error {
	for _, h := range k.health {
		if err := h.trouble(); err != nil {
			return err
		}
	}
	return nil
}
