package get

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"time"

	"github.com/weirstream/weir/cmd/streamrun/internal/cli"
	"github.com/weirstream/weir/internal/job/inspect"
	"github.com/weirstream/weir/internal/runtime/queryservice/route"
	"github.com/weirstream/weir/internal/sys/sleep"
)

// addresses are those of the app's instances.
func (w *wish) addresses(ctx context.Context, c *cli.Connection) ([]string, error) {
	if w.at != "" {
		if _, _, err := net.SplitHostPort(w.at); err != nil {
			return nil, fmt.Errorf("--at is %q: it must be host:port, as in localhost:8090", w.at)
		}
		return []string{w.at}, nil
	}
	if err := c.Open(ctx, w.target, w.own...); err != nil {
		return nil, err
	}
	defer c.Close()
	var group *route.Group
	for range tries { // while a group rebalances, brokers do not tell
		described, err := inspect.Group(ctx, c.Admin, c.App)
		switch {
		case err != nil:
			return nil, cli.Failed(err)
		case described.Err != nil || len(described.Members) == 0:
			return nil, cli.Failed(fmt.Errorf("no instance of app %s runs", c.App))
		}
		if group = route.GroupOf(described); group != nil || sleep.For(ctx, again) != nil {
			break
		}
	}
	if group == nil {
		return nil, cli.Failed(fmt.Errorf("the instances of app %s are sharing out its tasks: ask again in a moment", c.App))
	}
	var list []string
	for _, m := range group.Members() {
		if m.Address != "" {
			list = append(list, m.Address)
		}
	}
	if len(list) == 0 {
		return nil, cli.Failed(fmt.Errorf("no instance of app %s answers questions: start them with --queries, as in --queries :8090", c.App))
	}
	return list, nil
}

// How often an app is asked again whose tasks are moving.
const (
	tries = 10
	again = time.Second
)

// maxResponseBytes bounds one page of JSON.
const maxResponseBytes = 256 << 20

// Instances are those that can be asked: any of them, for all.
type instances struct {
	addresses []string
	client    http.Client
}

func newInstances(addresses []string) *instances {
	dial := net.Dialer{Timeout: 2 * time.Second}
	return &instances{addresses, http.Client{Timeout: 30 * time.Second, Transport: &http.Transport{DialContext: dial.DialContext}}}
}

// ask asks the first instance that answers.
func (i *instances) ask(ctx context.Context, path string, parameters url.Values, into any) error {
	for n := 1; ; n++ {
		why, err := i.askOnce(ctx, path, parameters, into)
		if err == nil || !why.passes || n == tries || sleep.For(ctx, again) != nil {
			return err
		}
	}
}

// A refusal is what an instance says instead of an answer.
type refusal struct {
	Error  string
	passes bool
}

func (i *instances) askOnce(ctx context.Context, path string, parameters url.Values, into any) (refusal, error) {
	var away []error
	for len(i.addresses) > 0 {
		said, err := i.get(ctx, "http://"+i.addresses[0]+path+"?"+parameters.Encode(), into)
		var unreached *url.Error
		if !errors.As(err, &unreached) || ctx.Err() != nil {
			return said, err
		}
		away = append(away, fmt.Errorf("the instance at %s does not answer: %w", i.addresses[0], unreached.Err))
		i.addresses = i.addresses[1:]
	}
	return refusal{}, fmt.Errorf("%w\nIf this machine cannot reach the instances, let kubectl or ssh forward a port, and name it with --at",
		errors.Join(away...))
}

func (i *instances) get(ctx context.Context, address string, into any) (said refusal, err error) {
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, address, nil)
	if err != nil {
		return said, err
	}
	resp, err := i.client.Do(req)
	if err != nil {
		return said, err
	}
	defer resp.Body.Close()
	if resp.StatusCode == http.StatusOK {
		if err := json.NewDecoder(http.MaxBytesReader(nil, resp.Body, maxResponseBytes)).Decode(into); err != nil {
			return said, fmt.Errorf("%s does not answer as an instance does: %w", req.URL.Host, err)
		}
		return said, nil
	}
	text, _ := io.ReadAll(io.LimitReader(resp.Body, 1<<20)) // as much as came says enough
	if json.Unmarshal(text, &said) != nil || said.Error == "" {
		return said, fmt.Errorf("%s answers %s, as no instance does", req.URL.Host, resp.Status)
	}
	said.passes = resp.StatusCode == http.StatusServiceUnavailable
	return said, errors.New(said.Error)
}
