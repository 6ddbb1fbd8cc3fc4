package web

import (
	"encoding/base64"
	"fmt"
	"math"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/weirstream/weir/internal/query"
)

// How many rows an answer has.
const (
	usualRows = 100
	mostRows  = 1000
)

// How long a question waits for an answer.
const (
	usualWait = 2 * time.Second
	mostWait  = 30 * time.Second
)

// A badRequest is a mistake in a question.
type badRequest struct{ text string }

func (e *badRequest) Error() string { return e.text }

func bad(format string, args ...any) error { return &badRequest{fmt.Sprintf(format, args...)} }

// parameters are what stands behind the question mark. After a mistake err is set, and what is read means nothing.
type parameters struct {
	url.Values
	wait time.Duration
	err  error
}

// parse reads parameters of those names, each of them once but for after.
func parse(text string, known ...string) (*parameters, error) {
	values, err := url.ParseQuery(text)
	if err != nil {
		return nil, bad("what stands behind the question mark is not escaped as URLs are: %v", err)
	}
	for name, given := range values {
		switch {
		case !slices.Contains(known, name):
			return nil, bad("there is no parameter %q here: there are %s", name, strings.Join(known, ", "))
		case len(given) > 1 && name != "after":
			return nil, bad("%s is given %d times", name, len(given))
		}
	}
	return &parameters{Values: values, wait: usualWait}, nil
}

func (p *parameters) fail(name, must string) {
	if p.err == nil {
		p.err = bad("%s is %q: it must be %s", name, p.Get(name), must)
	}
}

// request reads what questions of all kinds may say.
func (p *parameters) request(store string, kind query.Kind) query.Request {
	q := query.Request{Store: store, Kind: kind, Limit: usualRows}
	if p.Has("limit") {
		n, err := strconv.Atoi(p.Get("limit"))
		if err != nil || n < 1 || n > mostRows {
			p.fail("limit", fmt.Sprintf("a number of rows from 1 to %d", mostRows))
		}
		q.Limit = n
	}
	if p.Has("page") {
		at, err := base64.RawURLEncoding.DecodeString(p.Get("page"))
		if err != nil || len(at) == 0 {
			p.fail("page", "what an answer had as next")
		}
		q.Page = at
	}
	if p.Has("stale") {
		d, err := time.ParseDuration(p.Get("stale"))
		if err != nil || d < 0 {
			p.fail("stale", "a duration, such as 500ms or 10s")
		}
		q.Stale = d
	}
	if p.Has("wait") {
		d, err := time.ParseDuration(p.Get("wait"))
		if err != nil || d <= 0 || d > mostWait {
			p.fail("wait", fmt.Sprintf("a duration up to %v, such as 500ms", mostWait))
		}
		p.wait = d
	}
	for _, text := range p.Values["after"] {
		o, ok := offset(text)
		if !ok && p.err == nil {
			p.err = bad("after is %q: it must be topic/partition/offset, as in after=orders/3/1200", text)
		}
		q.After = append(q.After, o)
	}
	return q
}

func offset(text string) (o query.Offset, ok bool) {
	parts := strings.Split(text, "/")
	if len(parts) != 3 || parts[0] == "" {
		return o, false
	}
	partition, perr := strconv.ParseInt(parts[1], 10, 32)
	at, oerr := strconv.ParseInt(parts[2], 10, 64)
	return query.Offset{Topic: parts[0], Partition: int32(partition), Offset: at}, perr == nil && oerr == nil && partition >= 0 && at >= 0
}

// oneKey reads the key of a question that needs one.
func (p *parameters) oneKey(s query.Store) []byte {
	if !p.Has("key") && p.err == nil {
		p.err = bad("which key? Add ?key=")
	}
	return p.key(s, "key")
}

// key reads a key; nil if it is not given.
func (p *parameters) key(s query.Store, name string) []byte {
	if !p.Has(name) || p.err != nil {
		return nil
	}
	key, err := parseKey(s.Codec, p.Get(name))
	if err != nil {
		p.err = bad("%s is %q, which is no key of store %s: %v", name, p.Get(name), s.Name, err)
	}
	if key == nil {
		key = []byte{}
	}
	return key
}

// time reads a time in ms.
func (p *parameters) time(name string, unset int64) int64 {
	if !p.Has(name) {
		return unset
	}
	if ms, err := strconv.ParseInt(p.Get(name), 10, 64); err == nil {
		return ms
	}
	t, err := time.Parse(time.RFC3339, p.Get(name))
	if err != nil {
		p.fail(name, "a time, such as 2026-01-31T08:00:00Z, or milliseconds since 1970")
		return unset
	}
	return t.UnixMilli()
}

func token(next []byte) string { return base64.RawURLEncoding.EncodeToString(next) }

// text is a time as answers have it; empty for none, or one that nobody knows yet.
func text(ms int64) string {
	if ms == math.MinInt64 || ms == math.MaxInt64 {
		return ""
	}
	return time.UnixMilli(ms).UTC().Format("2006-01-02T15:04:05.000Z")
}
