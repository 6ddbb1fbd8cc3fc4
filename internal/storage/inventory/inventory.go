// Package inventory keeps, in Kafka, what the internal topics of an app hold: it is
// compared with the topology at every start, on every machine, so that a changelog
// is never read or written as something else than it is.
//
// The inventory is one record in a topic of its own. Instances that start at the
// same time agree on it by its order in the log: see Log.
package inventory

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/weirstream/weir/state"
)

// TopicOf is the name of the topic that holds an app's inventory. Those of stores
// and repartition topics end otherwise.
func TopicOf(app string) string { return app + "-weir-inventory" }

// layout is the version of the record itself. It changes when earlier versions of
// Weir would misunderstand it.
const layout = 1

// An Inventory says what the internal topics of an app hold.
type Inventory struct {
	Layout int              `json:"layout"`
	Read   int64            `json:"read"`   // how far the log had been read by who wrote this
	By     string           `json:"by"`     // the writing's own id
	Topics map[string]Topic `json:"topics"` // by name
	// Inputs are the topics that were read by the last version all of whose tasks have
	// begun; nil if there was none.
	Inputs []string `json:"inputs"`
	// Matched are the topics that sources by pattern read, as the group has agreed.
	Matched []string `json:"matched,omitempty"`
}

// A Topic is an internal topic. Like state.Descriptor, it does not say what may
// change without harm.
type Topic struct {
	ID     string `json:"id,omitempty"` // Kafka's; empty if it is about to be created
	Format int    `json:"format"`       // see state.Format
	Role   string `json:"role"`         // Changelog, Repartition or DatabaseLog

	// Of changelogs.
	Store  string           `json:"store,omitempty"`
	Kind   string           `json:"kind,omitempty"`
	Window string           `json:"window,omitempty"`
	Pieces map[string]Piece `json:"pieces,omitempty"` // all that were ever declared

	Key   string `json:"key,omitempty"` // encodings
	Value string `json:"value,omitempty"`

	// Of repartition topics: what their writers read, and how many tasks write; 0 if that
	// varies, with what patterns match.
	From    []string `json:"from,omitempty"`
	Writers int32    `json:"writers,omitempty"`
	Placed  string   `json:"placed,omitempty"` // the name of the program's function that places keys

	// Unused is when a version ran first that does not use the topic.
	Unused *time.Time `json:"unused,omitempty"`
}

// A Piece is one of a processor's.
type Piece struct {
	Kind     string `json:"kind"`
	Encoding string `json:"encoding"`
}

// The roles of internal topics.
const (
	Changelog   = "changelog"
	Repartition = "repartition"
	DatabaseLog = "database-log"
)

// clone returns a copy whose topics can be changed.
func (inv *Inventory) clone() *Inventory {
	if inv == nil {
		return &Inventory{Layout: layout, Topics: map[string]Topic{}}
	}
	c := *inv
	c.Topics = maps.Clone(inv.Topics)
	return &c
}

// Match returns the inventory with the topics that sources by pattern read.
func (inv *Inventory) Match(topics []string) *Inventory {
	next := inv.clone()
	next.Matched = slices.Sorted(slices.Values(topics))
	return next
}

// Names lists the internal topics, in order.
func (inv *Inventory) Names() []string {
	if inv == nil {
		return nil
	}
	return slices.Sorted(maps.Keys(inv.Topics))
}

// Knows reports whether a topic that the app reads was read before. Where that is
// not known, it is taken for read.
func (inv *Inventory) Knows(input string) bool {
	return inv == nil || inv.Inputs == nil || slices.Contains(inv.Inputs, input)
}

// decode reads a record of the inventory's topic.
func decode(topic string, value []byte) (*Inventory, error) {
	var inv Inventory
	if err := json.Unmarshal(value, &inv); err != nil || inv.Layout == 0 {
		return nil, fmt.Errorf("topic %s holds a record that Weir did not write (%w): the topic is for what the app's internal topics "+
			"hold, and for nothing else; delete it, and the next start makes it anew", topic, cmp.Or(err, errNoLayout))
	}
	if inv.Layout > layout {
		return nil, fmt.Errorf("topic %s was written by a newer version of Weir (layout %d, this one reads %d): run that version",
			topic, inv.Layout, layout)
	}
	if inv.Topics == nil {
		inv.Topics = map[string]Topic{}
	}
	return &inv, nil
}

var errNoLayout = errors.New("it names no layout")

// descriptor is what a changelog holds, as stores describe themselves.
func (t Topic) descriptor() state.Descriptor {
	d := state.Descriptor{Name: t.Store, Kind: t.Kind, Window: t.Window, Key: t.Key, Value: t.Value, Pieces: map[string]state.Piece{}}
	for name, p := range t.Pieces {
		d.Pieces[name] = state.Piece{Kind: p.Kind, Encoding: p.Encoding}
	}
	return d
}
