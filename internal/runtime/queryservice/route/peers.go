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
)

// What another instance may cost.
const (
	connectFor = 500 * time.Millisecond // a host that is gone answers nothing
	answerFor  = 3 * time.Second        // one that is paused takes connections
	restFor    = 500 * time.Millisecond // how long one that did not answer is not asked again
	mostBytes  = 256 << 20              // of a reply
)

// errAway says that an instance did not answer.
var errAway = errors.New("it does not answer")

// peers are the other instances.
type peers struct {
	app    string
	client http.Client

	mu   sync.Mutex
	away map[string]away // by address
}

type away struct {
	until time.Time
	why   error
}

func newPeers(app string) *peers {
	dial := net.Dialer{Timeout: connectFor}
	return &peers{app: app, away: map[string]away{}, client: http.Client{
		Transport: &http.Transport{ // without a proxy: instances are neighbours
			DialContext: dial.DialContext, ResponseHeaderTimeout: answerFor, MaxIdleConnsPerHost: 64, IdleConnTimeout: 30 * time.Second,
			DisableCompression: true,
		},
		CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse },
	}}
}

// ask asks an instance for what it has of a partition.
func (p *peers) ask(ctx context.Context, m Member, partition int32, r query.Request) (query.Answer, error) {
	address := m.Address
	if err := p.isAway(address); err != nil {
		return query.Answer{}, err
	}
	body, err := msgpack.Marshal(question{App: p.app, Instance: m.Instance, Partition: partition, Request: r})
	if err != nil {
		return query.Answer{}, err
	}
	req, err := http.NewRequestWithContext(ctx, http.MethodPost, "http://"+address+Path, bytes.NewReader(body))
	if err != nil {
		return query.Answer{}, fmt.Errorf("an instance gives %q as its address, which is none: %w", address, err)
	}
	req.Header.Set("Content-Type", contentType)
	req.Header.Set("Idempotency-Key", "question") // lets the client use another connection where one was closed meanwhile
	answered, err := p.client.Do(req)
	if err != nil {
		return query.Answer{}, p.failed(ctx, address, err)
	}
	defer answered.Body.Close()
	text, err := io.ReadAll(io.LimitReader(answered.Body, mostBytes+1))
	switch {
	case err != nil:
		return query.Answer{}, p.failed(ctx, address, err)
	case len(text) > mostBytes:
		return query.Answer{}, fmt.Errorf("the answer has more than %d bytes: ask for fewer rows at a time", mostBytes)
	case answered.Header.Get("Content-Type") != contentType:
		return query.Answer{}, fmt.Errorf("%w: HTTP status %s", errStranger, answered.Status)
	}
	var got reply
	if err := decode(text, &got); err != nil {
		return query.Answer{}, err
	}
	return got.answer()
}

// isAway returns why an instance is not to be asked now.
func (p *peers) isAway(address string) error {
	p.mu.Lock()
	defer p.mu.Unlock()
	if a, ok := p.away[address]; ok && time.Now().Before(a.until) {
		return a.why
	}
	return nil
}

// failed is the error of an instance that did not answer. All who ask spare it for a moment, unless it was the one who asked that
// had no time left.
func (p *peers) failed(ctx context.Context, address string, err error) error {
	if ctx.Err() != nil {
		return ctx.Err()
	}
	err = fmt.Errorf("%w: %w", errAway, err)
	p.mu.Lock()
	defer p.mu.Unlock()
	for other, a := range p.away {
		if time.Now().After(a.until) {
			delete(p.away, other)
		}
	}
	p.away[address] = away{time.Now().Add(restFor), err}
	return err
}

func (p *peers) close() { p.client.CloseIdleConnections() }
