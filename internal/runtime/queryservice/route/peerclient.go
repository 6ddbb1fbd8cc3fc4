package route

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"sync"
	"time"

	"github.com/vmihailenco/msgpack/v5"

	"github.com/weirstream/weir/internal/query"
	"github.com/weirstream/weir/internal/store"
)

// Limits on requests to other instances.
const (
	dialTimeout     = 500 * time.Millisecond // a host that is down does not refuse connections
	responseTimeout = 3 * time.Second        // a paused process still accepts connections
	peerBackoff     = 500 * time.Millisecond // how long an unreachable instance is skipped
	maxReplyBytes   = 256 << 20
)

// A query with Request.After waits on the other instance. waitHeader ends that wait replyMargin before the caller's deadline, so that
// the caller learns which offset is missing. Instances that do not know the header wait for handlerTimeout.
const (
	waitHeader  = "Weir-Query-Wait"
	replyMargin = 50 * time.Millisecond
)

// errUnreachable means that a request to an instance failed or timed out.
var errUnreachable = errors.New("the instance is unreachable")

// peerClient sends queries to other instances. It is safe for concurrent use.
type peerClient struct {
	app    string
	client http.Client

	mu       sync.Mutex
	failures map[string]peerFailure // by address; guarded by mu
}

type peerFailure struct {
	until time.Time
	err   error
}

func newPeerClient(app string, secure func(*http.Transport) http.RoundTripper) *peerClient {
	dial := net.Dialer{Timeout: dialTimeout}
	transport := &http.Transport{ // no proxy: instances connect to each other directly
		DialContext: dial.DialContext, ResponseHeaderTimeout: responseTimeout, MaxIdleConnsPerHost: 64, IdleConnTimeout: 30 * time.Second,
		DisableCompression: true,
	}
	p := &peerClient{app: app, failures: map[string]peerFailure{}, client: http.Client{
		Transport:     transport,
		CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse },
	}}
	if secure != nil {
		p.client.Transport = secure(transport)
	}
	return p
}

type forwardSlotsKey struct{}

// WithForwardSlots returns a context whose queries hold an element of slots during each request to another instance.
func WithForwardSlots(ctx context.Context, slots chan struct{}) context.Context {
	return context.WithValue(ctx, forwardSlotsKey{}, slots)
}

// query runs a request against one partition on another instance.
func (p *peerClient) query(ctx context.Context, m Member, partition int32, r query.Request) (query.Result, error) {
	if err := p.recentFailure(m.Address); err != nil {
		return query.Result{}, err
	}
	if slots, ok := ctx.Value(forwardSlotsKey{}).(chan struct{}); ok {
		select {
		case slots <- struct{}{}:
			defer func() { <-slots }()
		case <-ctx.Done():
			return query.Result{}, ctx.Err()
		}
	}
	memory := query.Reserve(ctx, r.PageBytes())
	r.MaxBytes = memory.Bytes
	a, err := p.exchange(ctx, m, partition, r, &memory)
	if err != nil {
		memory.Cancel()
	}
	return a, err
}

// exchange sends a request, and reads the reply if there is memory for it.
func (p *peerClient) exchange(
	ctx context.Context, m Member, partition int32, r query.Request, memory *query.Reservation,
) (query.Result, error) {
	address := m.Address
	body, err := msgpack.Marshal(request{App: p.app, Instance: m.Instance, Partition: partition, Request: r})
	if err != nil {
		return query.Result{}, err
	}
	req, err := http.NewRequestWithContext(ctx, http.MethodPost, "http://"+address+Path, bytes.NewReader(body))
	if err != nil {
		return query.Result{}, fmt.Errorf("a peer instance advertises the invalid address %q for queries: %w", address, err)
	}
	req.Header.Set("Content-Type", contentType)
	req.Header.Set("Idempotency-Key", "question") // lets net/http retry if an idle connection was closed
	if deadline, ok := ctx.Deadline(); ok && len(r.After) > 0 && time.Until(deadline) > 2*replyMargin {
		req.Header.Set(waitHeader, (time.Until(deadline) - replyMargin).String())
	}
	resp, err := p.client.Do(req)
	if err != nil {
		return query.Result{}, p.recordFailure(ctx, address, err)
	}
	defer resp.Body.Close()
	size := min(resp.ContentLength, maxReplyBytes)
	if size < 0 { // earlier versions do not announce the size of a large reply
		size = store.MaxPageBytes
	}
	if err := memory.Resize(int(size)); err != nil {
		return query.Result{}, err
	}
	text, err := io.ReadAll(io.LimitReader(resp.Body, maxReplyBytes+1))
	switch {
	case err != nil:
		return query.Result{}, p.recordFailure(ctx, address, err)
	case len(text) > maxReplyBytes:
		return query.Result{}, fmt.Errorf("the query result exceeds %d bytes; request fewer rows per page", maxReplyBytes)
	case resp.Header.Get("Content-Type") != contentType:
		return query.Result{}, fmt.Errorf("%w: the forwarded query returned HTTP status %s", errWrongPeer, resp.Status)
	}
	var got reply
	if err := decode(text, &got); err != nil {
		return query.Result{}, err
	}
	return got.result()
}

// recentFailure returns the last error for an address that is still in its backoff period, or nil.
func (p *peerClient) recentFailure(address string) error {
	p.mu.Lock()
	defer p.mu.Unlock()
	if a, ok := p.failures[address]; ok && time.Now().Before(a.until) {
		return a.err
	}
	return nil
}

// recordFailure starts the backoff period for an unreachable address and returns the error to report. If the caller's
// own context is done, the peer is not marked as unreachable.
func (p *peerClient) recordFailure(ctx context.Context, address string, err error) error {
	if ctx.Err() != nil {
		return ctx.Err()
	}
	err = fmt.Errorf("%w: %w", errUnreachable, err)
	p.mu.Lock()
	defer p.mu.Unlock()
	for other, a := range p.failures {
		if time.Now().After(a.until) {
			delete(p.failures, other)
		}
	}
	p.failures[address] = peerFailure{time.Now().Add(peerBackoff), err}
	return err
}

func (p *peerClient) close() { p.client.CloseIdleConnections() }
