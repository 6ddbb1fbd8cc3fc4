package console

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/url"
	"slices"

	"github.com/weirstream/weir/cmd/streamrun/internal/cli"
	"github.com/weirstream/weir/cmd/streamrun/internal/deadletters"
	"github.com/weirstream/weir/cmd/streamrun/internal/explain"
	"github.com/weirstream/weir/cmd/streamrun/internal/monitor"
	"github.com/weirstream/weir/cmd/streamrun/internal/sagas"
	"github.com/weirstream/weir/internal/job/inspect"
	"github.com/weirstream/weir/internal/query/activity"
	"github.com/weirstream/weir/internal/sink/dlq"
)

// Limits of a response.
const (
	maxRows       = 50
	maxLetters    = 20
	maxSagas      = 20
	maxTextLength = 500
)

// api implements the routes under /api.
type api struct {
	*monitor.Monitor
	savepointsAt string
	diagram      *diagram
}

// job returns what does not change.
func (a *api) job(context.Context, url.Values) (any, error) {
	return map[string]any{
		"app": a.Topology.App, "guarantee": a.Topology.Guarantee, "stores": choicesOf(a.Topology), "diagram": a.diagram,
		"has_sagas": len(sagas.Of(a.Monitor)) > 0, "version": a.Version(),
	}, nil
}

// liveResponse holds the results of top and why for one snapshot.
type liveResponse struct {
	Top      *explain.Summary `json:"top"`
	Why      *explain.Report  `json:"why"`
	WhyError string           `json:"why_error,omitempty"`
	Routes   []highlight      `json:"routes"`  // by answer
	Version  string           `json:"version"` // of the topology
}

func (a *api) live(ctx context.Context, _ url.Values) (any, error) {
	s, err := a.Snapshot(ctx)
	if err != nil {
		return nil, err
	}
	r := liveResponse{Top: explain.Top(s), Routes: []highlight{}, Version: a.Version()}
	if r.Why, err = explain.Why(s, explain.Question{}); err != nil {
		r.WhyError = err.Error()
		return r, nil
	}
	for _, answer := range r.Why.Answers {
		r.Routes = append(r.Routes, a.diagram.highlight(answer))
	}
	return r, nil
}

// deployment has a route of its own, because it matters most when no instance can respond.
func (a *api) deployment(ctx context.Context, _ url.Values) (any, error) {
	d, err := inspect.LastDeployment(ctx, a.Client, a.Topology.App)
	return map[string]any{"deployment": d}, err
}

var errNoStore = badRequest{errors.New("missing parameter store")}

func keyOf(p url.Values) *string {
	if !p.Has("key") {
		return nil
	}
	return new(p.Get("key"))
}

func (a *api) why(ctx context.Context, p url.Values) (_ any, err error) {
	q := monitor.Question{Store: p.Get("store"), Key: keyOf(p)}
	if q.Store == "" {
		return nil, errNoStore
	}
	if p.Get("time") != "" {
		if q.Time, err = monitor.ParseTime(p.Get("time")); err != nil {
			return nil, badRequest{err}
		}
	}
	return a.Why(ctx, q)
}

// letter is a line of streamrun dlq list, with the key and value as dlq show prints them.
type letter struct {
	Topic     string `json:"topic"`
	ID        string `json:"id"`
	FirstSeen string `json:"first_seen"`
	From      string `json:"from"`
	Operator  string `json:"operator"`
	Reason    string `json:"reason"`
	Error     string `json:"error"`
	Key       string `json:"key"`
	Value     string `json:"value"`

	offset int64
}

// deadLetters returns the number of open dead letters, and the newest of them.
func (a *api) deadLetters(ctx context.Context, _ url.Values) (any, error) {
	if a.Coverage.Outline {
		return map[string]any{"unknown": true}, nil
	}
	topics, open, letters := append([]string{}, a.Topology.DeadLetterTopics()...), 0, []letter{}
	keepNewest := func() {
		slices.SortStableFunc(letters, func(a, b letter) int { // the records of a batch fail in the same millisecond
			return cmp.Or(cmp.Compare(b.FirstSeen, a.FirstSeen), cmp.Compare(b.offset, a.offset))
		})
		letters = letters[:min(len(letters), maxLetters)]
	}
	for _, name := range topics {
		topic, err := dlq.Open(ctx, a.Client, name)
		if err == nil {
			err = topic.Each(ctx, func(l *dlq.Letter) error {
				if l.Status != "" {
					return nil
				}
				open++
				contents := deadletters.ContentsOf(l, a.Topology)
				letters = append(letters, letter{
					Topic: name, ID: l.ID.String(), FirstSeen: activity.Time(l.FirstSeen.UnixMilli()), From: l.Origin.String(),
					Operator: l.Operator, Reason: l.Reason, Error: l.Error, offset: l.ID.Offset,
					Key: cli.Brief(contents.Printable(dlq.Key), maxTextLength), Value: cli.Brief(contents.Printable(dlq.Value), maxTextLength),
				})
				if len(letters) == 10*maxLetters {
					keepNewest()
				}
				return nil
			})
		}
		if err != nil {
			return nil, fmt.Errorf("cannot read the dead letters in %s: %w", name, err)
		}
	}
	keepNewest()
	return map[string]any{"topics": topics, "open": open, "letters": letters}, nil
}

// stuckSaga is a line of streamrun saga list --stuck, with the saga's data as text: JavaScript would round large integers.
type stuckSaga struct {
	sagas.State
	Data string `json:"data"`
}

// stuckSagas returns the first stuck sagas, by definition and partition.
func (a *api) stuckSagas(ctx context.Context, _ url.Values) (any, error) {
	list, more := []stuckSaga{}, false
	for _, d := range sagas.Of(a.Monitor) {
		for s, err := range d.List(ctx, true) {
			if err != nil {
				return nil, err
			}
			if more = len(list) == maxSagas; more {
				break
			}
			data, err := d.Data(ctx, s)
			text := string(data)
			if err != nil {
				text = err.Error()
			}
			list = append(list, stuckSaga{s, cli.Brief(text, maxTextLength)})
		}
	}
	return map[string]any{"sagas": list, "more": more}, nil
}

func (a *api) savepoints(ctx context.Context, _ url.Values) (_ any, err error) {
	list := json.RawMessage("[]")
	if a.savepointsAt != "" {
		if list, err = a.Savepoints(ctx, a.savepointsAt); err != nil {
			return nil, err
		}
	}
	return map[string]any{"configured": a.savepointsAt != "", "savepoints": list}, nil
}
