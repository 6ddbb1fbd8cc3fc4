package outgoing

import (
	"sync"
	"time"
)

// idleTimeout is the time after which an unused client is closed, because nothing tells a target that its app has stopped.
const idleTimeout = 30 * time.Second

// Idle keeps the clients of a [Broker] between calls, and closes those that stay unused. It is safe for concurrent use.
type Idle[C interface{ Close() }] struct {
	mu      sync.Mutex
	clients []idleClient[C] // most recently used last
}

type idleClient[C any] struct {
	client C
	closer *time.Timer
}

// Take removes and returns a client, if there is one.
func (p *Idle[C]) Take() (client C, ok bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for len(p.clients) > 0 {
		last := p.clients[len(p.clients)-1]
		if p.clients = p.clients[:len(p.clients)-1]; last.closer.Stop() {
			return last.client, true
		}
	}
	return client, false
}

// Put adds a client.
func (p *Idle[C]) Put(client C) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.clients = append(p.clients, idleClient[C]{client, time.AfterFunc(idleTimeout, client.Close)})
}
