// Package sagas implements streamrun saga. It reads sagas through interactive queries, and changes them by writing requests
// to their reply topic, which the job orders with the replies and checks against the saga's state.
package sagas

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"iter"

	"github.com/weirstream/weir/cmd/streamrun/internal/get"
	"github.com/weirstream/weir/cmd/streamrun/internal/monitor"
	"github.com/weirstream/weir/internal/data/sagadef"
	"github.com/weirstream/weir/internal/query/activity"
	"github.com/weirstream/weir/internal/query/jsonview"
)

// A Definition is one saga.Saga of a job.
type Definition struct {
	Name    string
	Replies string // the reply topic

	job *monitor.Monitor
}

// Of returns the sagas in a job's topology.
func Of(job *monitor.Monitor) (list []Definition) {
	for _, s := range job.Topology.Sagas() {
		list = append(list, Definition{Name: s.Name, Replies: s.Replies, job: job})
	}
	return list
}

// State is the state of one saga. It is a line of streamrun saga list --json.
type State struct {
	Saga        string   `json:"saga"`
	Key         string   `json:"key"` // as the query API takes it
	ID          string   `json:"id"`
	Phase       string   `json:"phase"`
	Step        string   `json:"step,omitempty"`
	Command     string   `json:"command,omitempty"` // the ID of the current command
	Attempt     int      `json:"attempt"`
	Backoff     bool     `json:"backoff"`
	Stuck       bool     `json:"stuck"`
	Cancelable  bool     `json:"cancelable"`
	Done        []string `json:"done"`
	Branches    []Branch `json:"branches,omitempty"`
	Error       string   `json:"error,omitempty"`
	Cause       string   `json:"cause,omitempty"`
	Started     string   `json:"started"`
	Updated     string   `json:"updated"`
	Tenant      string   `json:"tenant,omitempty"`
	Correlation string   `json:"correlation,omitempty"`
	Causation   string   `json:"causation,omitempty"`
}

// A Branch is an open step that runs in parallel with State.Step. Requests apply to State.Step, which is a stuck step if there is one.
type Branch struct {
	Step    string `json:"step"`
	Attempt int    `json:"attempt"`
	Backoff bool   `json:"backoff"`
	Stuck   bool   `json:"stuck"`
	Error   string `json:"error,omitempty"`
}

// The phases of package saga.
const (
	running      = "running"
	compensating = "compensating"
	completed    = "completed"
	compensated  = "compensated"
)

func (s State) isOpen() bool { return s.Phase == running || s.Phase == compensating }

func (d Definition) decode(key string, r get.VariableRow) (State, error) {
	var stored struct {
		State
		Pivot   int   `json:"pivot"`
		Started int64 `json:"started"`
		Updated int64 `json:"updated"`
	}
	if err := json.Unmarshal(r.Value, &stored); err != nil || stored.ID == "" {
		return State{}, fmt.Errorf("cannot decode the row of key %q in store %s as the state of a saga; if the job uses a newer "+
			"version of Weir than this streamrun, upgrade streamrun", key, d.Name)
	}
	s := stored.State
	s.Saga, s.Key, s.Cancelable = d.Name, key, s.Phase == running && stored.Pivot == 0
	s.Started, s.Updated, s.Done = activity.Time(stored.Started), activity.Time(stored.Updated), append([]string{}, s.Done...)
	switch s.Phase {
	case running:
		s.Command = s.ID + ":" + s.Step
	case compensating:
		s.Command = s.ID + ":" + s.Step + ":undo"
	}
	return s, nil
}

// rows iterates over the rows that q selects in the saga's store.
func (d Definition) rows(ctx context.Context, q get.VariableQuery) iter.Seq2[get.VariableRow, error] {
	q.Store = d.Name
	return d.job.Queries.Variable(ctx, q)
}

// states iterates over the sagas that q selects in each of the variables. An error ends the iteration.
func (d Definition) states(ctx context.Context, q get.VariableQuery, variables ...string) iter.Seq2[State, error] {
	return func(yield func(State, error) bool) {
		for _, q.Variable = range variables {
			for r, err := range d.rows(ctx, q) {
				var s State
				if err == nil && q.Key != nil {
					s, err = d.decode(*q.Key, r)
				} else if err == nil {
					s, err = d.decode(jsonview.Text(r.Key), r)
				}
				if !yield(s, err) || err != nil {
					return
				}
			}
		}
	}
}

// List iterates over all sagas that are open or retained, or only over the stuck ones. An error ends the iteration.
func (d Definition) List(ctx context.Context, onlyStuck bool) iter.Seq2[State, error] {
	if !onlyStuck {
		return d.states(ctx, get.VariableQuery{}, sagadef.ProgressVariable, sagadef.TenantProgressVariable)
	}
	return func(yield func(State, error) bool) {
		seen := map[string]bool{} // a saga can have a copy in both variables
		for s, err := range d.states(ctx, get.VariableQuery{}, sagadef.StuckVariable, sagadef.TenantStuckVariable) {
			if !seen[s.ID] && !yield(s, err) {
				return
			}
			seen[s.ID] = true
		}
	}
}

// ofKey returns the sagas of a key, once the record at after is processed. after may be empty.
func (d Definition) ofKey(ctx context.Context, key, after string) (list []State, _ error) {
	for s, err := range d.states(ctx, get.VariableQuery{Key: &key, After: after}, sagadef.ProgressVariable, sagadef.TenantProgressVariable) {
		if err != nil {
			return nil, err
		}
		list = append(list, s)
	}
	if len(list) == 0 {
		return nil, fmt.Errorf("saga %s has no key %q: it has not started, or it ended and has expired", d.Name, key)
	}
	return list, nil
}

// Data returns the data of a saga as JSON, or nil if the saga has ended.
func (d Definition) Data(ctx context.Context, s State) (json.RawMessage, error) {
	if !s.isOpen() {
		return nil, nil
	}
	// The data variable is read only if s is the key's first saga, because it would otherwise show the data of another tenant.
	q := get.VariableQuery{Variable: sagadef.TenantDataVariable, Key: &s.Key, Entry: &s.ID}
	for first, err := range d.states(ctx, get.VariableQuery{Key: &s.Key}, sagadef.ProgressVariable) {
		if err != nil {
			return nil, err
		} else if first.ID == s.ID {
			q.Variable, q.Entry = sagadef.DataVariable, nil
		}
	}
	for r, err := range d.rows(ctx, q) {
		if err == nil && r.Error != "" {
			err = errors.New(r.Error)
		}
		return r.Value, err
	}
	return nil, nil
}
