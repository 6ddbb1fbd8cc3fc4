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

// Default and maximum number of rows per page.
const (
	defaultLimit = 100
	maxLimit     = 1000
)

// Default and maximum query timeout.
const (
	defaultWait = 2 * time.Second
	maxWait     = 30 * time.Second
)

// badRequest is a client error, reported with status 400.
type badRequest struct{ text string }

func (e *badRequest) Error() string { return e.text }

func badRequestf(format string, args ...any) error { return &badRequest{fmt.Sprintf(format, args...)} }

// parameters is a parsed query string. The first invalid parameter sets err, after which the returned values are
// undefined.
type parameters struct {
	url.Values
	wait time.Duration
	err  error
}

// parse parses a query string. It rejects unknown parameters, and repeated parameters other than "after".
func parse(text string, known ...string) (*parameters, error) {
	values, err := url.ParseQuery(text)
	if err != nil {
		return nil, badRequestf("the query string is not correctly URL-encoded: %v", err)
	}
	for name, given := range values {
		switch {
		case !slices.Contains(known, name):
			return nil, badRequestf("unknown parameter %q; this route accepts %s", name, strings.Join(known, ", "))
		case len(given) > 1 && name != "after":
			return nil, badRequestf("%s is given %d times", name, len(given))
		}
	}
	return &parameters{Values: values, wait: defaultWait}, nil
}

func (p *parameters) fail(name, must string) {
	if p.err == nil {
		p.err = badRequestf("%s is %q: it must be %s", name, p.Get(name), must)
	}
}

// request builds a query.Request from the parameters that all query kinds share.
func (p *parameters) request(store string, kind query.Kind) query.Request {
	q := query.Request{Store: store, Kind: kind, Limit: defaultLimit}
	if p.Has("limit") {
		n, err := strconv.Atoi(p.Get("limit"))
		if err != nil || n < 1 || n > maxLimit {
			p.fail("limit", fmt.Sprintf("a number of rows from 1 to %d", maxLimit))
		}
		q.Limit = n
	}
	if p.Has("page") {
		at, err := base64.RawURLEncoding.DecodeString(p.Get("page"))
		if err != nil || len(at) == 0 {
			p.fail("page", "the next cursor of a previous response")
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
		if err != nil || d <= 0 || d > maxWait {
			p.fail("wait", fmt.Sprintf("a duration up to %v, such as 500ms", maxWait))
		}
		p.wait = d
	}
	for _, text := range p.Values["after"] {
		o, ok := parseOffset(text)
		if !ok && p.err == nil {
			p.err = badRequestf("after is %q: it must be topic/partition/offset, as in after=orders/3/1200", text)
		}
		q.After = append(q.After, o)
	}
	return q
}

func parseOffset(text string) (o query.Offset, ok bool) {
	parts := strings.Split(text, "/")
	if len(parts) != 3 || parts[0] == "" {
		return o, false
	}
	partition, perr := strconv.ParseInt(parts[1], 10, 32)
	at, oerr := strconv.ParseInt(parts[2], 10, 64)
	return query.Offset{Topic: parts[0], Partition: int32(partition), Offset: at}, perr == nil && oerr == nil && partition >= 0 && at >= 0
}

// requiredKey returns the serialized "key" parameter, and sets p.err if it is missing.
func (p *parameters) requiredKey(s query.Store) []byte {
	if !p.Has("key") && p.err == nil {
		p.err = badRequestf("missing parameter key; add ?key= to the URL")
	}
	return p.key(s, "key")
}

// key returns the named parameter as a serialized key, or nil if it is absent.
func (p *parameters) key(s query.Store, name string) []byte {
	if !p.Has(name) || p.err != nil {
		return nil
	}
	key, err := parseKey(s.Codec, p.Get(name))
	if err != nil {
		p.err = badRequestf("%s is %q, which is not a valid key for store %s: %v", name, p.Get(name), s.Name, err)
	}
	if key == nil {
		key = []byte{}
	}
	return key
}

// time returns the named parameter in Unix ms, or unset if it is absent.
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

func encodeCursor(next []byte) string { return base64.RawURLEncoding.EncodeToString(next) }

// formatTime formats Unix ms for a response. It returns "" for an unset or unbounded time.
func formatTime(ms int64) string {
	if ms == math.MinInt64 || ms == math.MaxInt64 {
		return ""
	}
	return time.UnixMilli(ms).UTC().Format("2006-01-02T15:04:05.000Z")
}
