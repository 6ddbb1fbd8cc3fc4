package get

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/weirstream/weir/internal/job/inspect"
	"github.com/weirstream/weir/internal/job/settings"
	"github.com/weirstream/weir/internal/query/activity"
	"github.com/weirstream/weir/internal/query/jsonview"
	"github.com/weirstream/weir/internal/runtime/queryservice/route"
)

// ClientConfig says how to reach the query ports of an application.
type ClientConfig struct {
	App      string
	Admin    *kadm.Client    // discovers the instances
	At       string          // host:port of one instance, instead of discovery
	Settings settings.Values // see cli.QueryClientSettings
	TLS      *bool           // nil: use TLS if Settings has a security setting
	Log      io.Writer
}

// Client gives other commands access to the query ports. It discovers the instances for each request, and is safe for concurrent use.
type Client struct {
	cfg   ClientConfig
	base  *queryClient
	group atomic.Pointer[route.Group] // the last one seen outside a rebalance
}

// NewClient loads the credentials in cfg.
func NewClient(cfg ClientConfig) (*Client, error) {
	if cfg.At != "" {
		if err := checkAt(cfg.At); err != nil {
			return nil, err
		}
	}
	base, err := newQueryClient(cfg.Settings, cfg.TLS, cfg.Log)
	return &Client{cfg: cfg, base: base}, err
}

var errRebalancing = errors.New("the consumer group is rebalancing")

func (c *Client) connect(ctx context.Context) (*queryClient, error) {
	client := *c.base
	if c.cfg.At != "" {
		client.addresses = []string{c.cfg.At}
		return &client, nil
	}
	described, err := inspect.Group(ctx, c.cfg.Admin, c.cfg.App)
	if err != nil {
		return nil, err
	}
	if described.Err != nil || len(described.Members) == 0 {
		return nil, errors.New("no instance is running")
	}
	if group := route.GroupOf(described); group != nil {
		c.group.Store(group)
	}
	group := c.group.Load()
	if group == nil {
		return nil, errRebalancing
	}
	client.addresses, err = addressesOf(group, c.cfg.App)
	return &client, err
}

// activityTimeout limits the wait for one instance, so that a suspended one does not hide the others. An instance waits 10 seconds for
// its peers.
const activityTimeout = 12 * time.Second

// Activity returns the activity of all instances.
func (c *Client) Activity(ctx context.Context) (*activity.Group, error) {
	client, err := c.connect(ctx)
	if err != nil {
		return nil, err
	}
	client.client.Timeout = activityTimeout
	var group activity.Group
	failure, err := client.queryOnce(ctx, activity.Path, nil, &group)
	switch {
	case failure.Code == "path":
		return nil, c.missingRoute("report task activity")
	case err != nil:
		return nil, err
	case group.App != c.cfg.App:
		return nil, fmt.Errorf("the query port at %s belongs to application %s", client.addresses[0], group.App)
	}
	return &group, nil
}

// Query selects rows as the arguments of streamrun get do.
type Query struct {
	Store string
	Key   *string // nil for all keys
	Kept  string  // name of a processor's state variable
	Start string  // earliest window start; may be empty
	Limit int
}

// Row is a line of streamrun get --json, with its key and value as text: JavaScript would round large integers in JSON.
type Row struct {
	Key   string `json:"key"`
	Start string `json:"start,omitempty"`
	End   string `json:"end,omitempty"`
	Value string `json:"value"`
	Error string `json:"error,omitempty"`
	Time  string `json:"time,omitempty"`
}

// Rows returns the rows that streamrun get would print. A missing key is not an error.
func (c *Client) Rows(ctx context.Context, q Query) ([]Row, error) {
	client, err := c.connect(ctx)
	if err != nil {
		return nil, err
	}
	given := map[string]bool{"kept": q.Kept != "", "start": q.Start != ""}
	o := options{store: q.Store, kept: q.Kept, start: q.Start, limit: q.Limit, isJSON: true, isSet: func(f string) bool { return given[f] }}
	if q.Key != nil {
		o.key, o.hasKey = *q.Key, true
	}
	var lines bytes.Buffer
	if err := o.print(ctx, &lines, client); err != nil && !errors.As(err, new(notFound)) {
		return nil, err
	}
	rows := []Row{}
	for d := json.NewDecoder(&lines); d.More(); {
		var r row
		if err := d.Decode(&r); err != nil {
			return nil, err
		}
		rows = append(rows, Row{Key: jsonview.Text(r.Key), Start: r.Start, End: r.End, Value: string(r.Value), Error: r.Error, Time: r.Time})
	}
	return rows, nil
}

// notFound marks the error for a key without a value.
type notFound struct{ error }
