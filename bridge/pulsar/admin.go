package pulsar

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"

	"github.com/weirstream/weir/stream"
)

const (
	persistentScheme = "persistent://"
	maxResponseBytes = 256 << 20
)

var (
	errNotFound = errors.New("not found")
	errExists   = errors.New("already exists")
	errDenied   = errors.New("access denied")
)

// An adminTopic calls the admin API for a topic, or for one of its partitions. It is safe for concurrent use.
type adminTopic struct {
	name   string // persistent://tenant/namespace/topic
	url    string
	client *http.Client
}

// adminTopic accepts a full name, tenant/namespace/topic, or a topic of public/default.
func (c Cluster) adminTopic(name string) (_ adminTopic, err error) {
	if strings.HasPrefix(name, "non-"+persistentScheme) {
		return adminTopic{}, stream.Permanent(errors.New("a non-persistent topic loses messages; use a persistent one"))
	}
	if !strings.Contains(name, "/") {
		name = "public/default/" + name
	}
	name = strings.TrimPrefix(name, persistentScheme)
	parts := strings.Split(name, "/")
	if len(parts) != 3 || slices.ContainsFunc(parts, func(part string) bool { return strings.Trim(part, ".") == "" }) {
		return adminTopic{}, stream.Permanent(errors.New("the name must have the form persistent://tenant/namespace/topic"))
	}
	if u, err := url.Parse(c.AdminURL); err != nil || u.Host == "" || u.Scheme != "http" && u.Scheme != "https" {
		return adminTopic{}, stream.Permanent(errors.New("Cluster.AdminURL must be the web service URL, such as http://localhost:8080"))
	}
	if c.AdminTransport == nil {
		if c.AdminTransport, err = newAdminTransport(c.Client); err != nil {
			return adminTopic{}, err
		}
	}
	t := adminTopic{persistentScheme + name, strings.TrimSuffix(c.AdminURL, "/") + "/admin/v2/persistent",
		&http.Client{Transport: c.AdminTransport, Timeout: requestTimeout}}
	for _, part := range parts {
		t.url += "/" + url.QueryEscape(part) // brokers decode a plus sign as a space
	}
	return t, nil
}

// request returns a successful response with its body. Its errors are transient.
func (t adminTopic) request(ctx context.Context, method, path, content string) (http.Header, []byte, error) {
	req, err := http.NewRequestWithContext(ctx, method, t.url+path, strings.NewReader(content))
	if err != nil {
		return nil, nil, err
	}
	req.Header.Set("Content-Type", "application/json")
	resp, err := t.client.Do(req)
	if err != nil {
		return nil, nil, err
	}
	defer resp.Body.Close()
	body, err := io.ReadAll(http.MaxBytesReader(nil, resp.Body, maxResponseBytes))
	switch status := resp.StatusCode; {
	case status == http.StatusNotFound:
		err = errNotFound
	case status == http.StatusConflict:
		err = errExists
	case status == http.StatusUnauthorized, status == http.StatusForbidden:
		err = errDenied
	case status >= http.StatusMultipleChoices:
		err = errors.New(resp.Status)
	case err == nil:
		return resp.Header, body, nil
	default:
		body = nil // it may be a part of a message
	}
	return nil, nil, fmt.Errorf("%s %s: %w: %.300s", method, req.URL.Redacted(), err, bytes.Join(bytes.Fields(body), []byte(" ")))
}

func (t adminTopic) get(ctx context.Context, path string, result any) error {
	_, body, err := t.request(ctx, http.MethodGet, path, "")
	if err != nil {
		return err
	}
	if err := json.Unmarshal(body, result); err != nil {
		return fmt.Errorf("the response to %s is invalid; check Cluster.AdminURL: %w", path, err)
	}
	return nil
}

// partitions returns the partitions of a topic, or the topic itself if it is not partitioned. Unlike the client's lookup, it does not
// create a missing topic.
func (t adminTopic) partitions(ctx context.Context) (all []adminTopic, _ error) {
	var metadata struct{ Partitions int }
	switch err := t.get(ctx, "/partitions?checkAllowAutoCreation=false", &metadata); {
	case errors.Is(err, errNotFound):
		return nil, stream.Permanent(fmt.Errorf("%w; create the topic, or correct its name or Cluster.AdminURL", err))
	case errors.Is(err, errDenied):
		return nil, stream.Permanent(fmt.Errorf("%w; check the credentials; pulsar.From needs the consume permission, "+
			"and pulsar.To needs the produce permission", err))
	case err != nil:
		return nil, err
	case metadata.Partitions <= 0:
		return []adminTopic{t}, nil
	}
	for i := range metadata.Partitions {
		suffix := fmt.Sprint("-partition-", i)
		all = append(all, adminTopic{t.name + suffix, t.url + suffix, t.client})
	}
	return all, nil
}

// createSubscription creates a subscription at the oldest message, unless it exists.
func (t adminTopic) createSubscription(ctx context.Context, name string) error {
	_, _, err := t.request(ctx, http.MethodPut, "/subscription/"+name, `{"ledgerId":-1,"entryId":-1}`)
	if errors.Is(err, errExists) {
		return nil
	}
	return err
}

func (t adminTopic) hasConsumers(ctx context.Context, subscription string) (bool, error) {
	var stats struct {
		Subscriptions map[string]struct{ Consumers []struct{} }
	}
	err := t.get(ctx, "/stats?excludePublishers=true", &stats)
	return len(stats.Subscriptions[subscription].Consumers) > 0, err
}

// resetCursor disconnects a subscription's consumers, and makes it deliver everything from an entry on, even if it was acknowledged.
func (t adminTopic) resetCursor(ctx context.Context, subscription string, to messageID) error {
	content := fmt.Sprintf(`{"ledgerId":%d,"entryId":%d,"batchIndex":-1}`, to.Ledger, to.Entry)
	_, _, err := t.request(ctx, http.MethodPost, "/subscription/"+subscription+"/resetcursor", content)
	return err
}

// A storedEntry is an entry as the admin API returns it.
type storedEntry struct {
	key      string // unreliable outside ASCII, because it is sent in an HTTP header
	payload  []byte
	isHidden bool // a marker of a transaction or of replication, or an aborted message: no consumer receives it

	chunk, chunks int // its number from 0, and their count, if it is a part of a chunked message
}

func (t adminTopic) readEntry(ctx context.Context, id messageID) (storedEntry, error) {
	header, body, err := t.request(ctx, http.MethodGet, fmt.Sprintf("/ledger/%d/entry/%d", id.Ledger, id.Entry), "")
	isHidden := header.Get("X-Pulsar-Marker-Type") != "" || header.Get("X-Pulsar-Txn-Aborted") == "true"
	chunk, _ := strconv.Atoi(header.Get("X-Pulsar-Chunk-Id")) // 0 if absent
	chunks, _ := strconv.Atoi(header.Get("X-Pulsar-Num-Chunks-From-Msg"))
	return storedEntry{header.Get("X-Pulsar-Partition-Key"), body, isHidden, chunk, chunks}, err
}
