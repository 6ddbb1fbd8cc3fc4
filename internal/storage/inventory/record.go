package inventory

import (
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"reflect"
	"slices"
	"time"

	"github.com/weirstream/weir/internal/data/shape"
	"github.com/weirstream/weir/internal/dataflow/graph"
)

// TopicOf returns the name of an application's inventory topic. Its suffix cannot collide with changelog or repartition
// topics.
func TopicOf(app string) string { return app + "-weir-inventory" }

// Format versions of the inventory record. They increase when a reader of the previous one would misread the record.
const (
	layout = 1
	// restoredLayout is written once a restore has begun. A reader of layout 1 would ignore the mark and the generation.
	restoredLayout = 2
	// logIDsLayout is written while there are LogIDs. A reader of layout 2 would erase them, and so lose the positions of database sinks.
	logIDsLayout = 3
	// pausedLayout is written while the application is paused. A reader of layout 3 would process records, and erase the mark.
	pausedLayout = 4
)

// layoutOf returns the lowest format version that can hold the inventory.
func layoutOf(inv *Inventory) int {
	switch {
	case !inv.Paused.IsZero():
		return pausedLayout
	case len(inv.LogIDs) > 0:
		return logIDsLayout
	case inv.Restoring != nil || inv.Generation != 0:
		return restoredLayout
	}
	return layout
}

// Inventory describes the contents of an application's internal topics.
type Inventory struct {
	Layout int              `json:"layout"`
	Read   int64            `json:"read"`   // end offset that the writer had read
	By     string           `json:"by"`     // unique ID of this write
	Topics map[string]Topic `json:"topics"` // by name
	// Inputs lists the source topics of the last topology that committed offsets for all its tasks, or is nil if none
	// has.
	Inputs []string `json:"inputs"`
	// FormerInputs holds the IDs of the source topics that were among Inputs and still exist, by name. An ID is empty if it is unknown.
	FormerInputs map[string]string `json:"former_inputs,omitempty"`
	// Matched lists the topics that the group has agreed to read through patterns, also through those of other releases.
	Matched []string `json:"matched,omitempty"`
	// Edits lists the topics of editable tables. They hold no state, but an application reset deletes them.
	Edits []string `json:"edits,omitempty"`
	// Structure is the result of StructureOf for the topology that set Inputs.
	Structure string `json:"structure,omitempty"`
	// Aliases is the result of AliasesOf for the last topology, or empty if that is unknown.
	Aliases string `json:"aliases,omitempty"`
	// Reserved lists the topics that were created for a topology before the group had accepted it. No task has used them.
	Reserved []string `json:"reserved,omitempty"`
	// Adopted lists the committed offsets without watermarks on which the job was already running, as topic/partition@offset.
	Adopted []string `json:"adopted,omitempty"`
	// LogIDs replaces the topic IDs of database sinks' logs that were created on brokers without topic IDs, by topic.
	LogIDs map[string]string `json:"log_ids,omitempty"`
	// Outline describes the last topology. It is nil if that is unknown.
	Outline *Outline `json:"outline,omitempty"`
	// Statements holds the SQL tables and views of the last topology, by stored name. It is nil if they are unknown. It is not
	// part of Outline, which identifies a release.
	Statements map[string]graph.Definition `json:"statements,omitempty"`
	// DeadLetters lists the dead-letter topics of the last topology, for streamrun status, if they are known.
	DeadLetters []string `json:"dead_letters,omitempty"`

	Control
}

// Topic describes an internal topic. Like store.Descriptor, it omits properties that can change safely.
type Topic struct {
	ID     string `json:"id,omitempty"` // Kafka topic ID; empty until the topic is created
	Format int    `json:"format"`       // see store.Format
	Role   string `json:"role"`         // Changelog, Repartition or DatabaseLog

	// Set for changelogs.
	Store  string           `json:"store,omitempty"`
	Kind   string           `json:"kind,omitempty"`
	Window string           `json:"window,omitempty"`
	Pieces map[string]Piece `json:"pieces,omitempty"` // every state variable that may have rows
	// Partitions is the task count, or 0 if it is unknown.
	Partitions int32     `json:"partitions,omitempty"`
	Grace      int64     `json:"grace,omitempty"`    // in ms
	Stamp      *Stamp    `json:"stamp,omitempty"`    // nil if it is unknown
	Revision   int       `json:"revision,omitempty"` // of the last backfill
	Coverage   *Coverage `json:"coverage,omitempty"` // of a history; nil if it is unknown
	// Sources holds the named topics whose records a history includes. The value is false if a topic was replaced by one without them.
	Sources map[string]bool `json:"sources,omitempty"`

	Key   string `json:"key,omitempty"` // encodings
	Value string `json:"value,omitempty"`

	Signature string `json:"signature,omitempty"` // see SignatureOf and MarkReductions

	// The fields of the stored types, by graph.StoredType.Part. They are nil if they are unknown.
	Shapes    map[string]shape.Shape `json:"shapes,omitempty"`
	KeyShapes map[string]shape.Shape `json:"key_shapes,omitempty"`
	// ExactShapes says that a shape without shape.Shape.Exact is known to have no name conflict.
	ExactShapes bool `json:"exact_shapes,omitempty"`

	// Set for repartition topics: the upstream source topics and the number of writing tasks, which is 0 if it depends
	// on pattern matches.
	From    []string `json:"from,omitempty"`
	Writers int32    `json:"writers,omitempty"`
	Placed  string   `json:"placed,omitempty"` // name of the custom partitioner, if any
	Hash    string   `json:"hash,omitempty"`   // of the built-in partitioner otherwise; see PlacesLike
	// Partials is nil if the last release could neither write nor merge partial aggregates.
	Partials *Partials `json:"partials,omitempty"`

	// Unused is when a topology that does not use the topic first ran.
	Unused *time.Time `json:"unused,omitempty"`
	// Missed lists the topics that were read while a store was unused, and that are no longer among Inventory.Inputs.
	Missed []string `json:"missed,omitempty"`

	Unknown Unknown `json:"-"`
}

// Unknown says where an entry may be wrong or incomplete, although that does not show as a nil field. It is set when an inventory is
// decoded, and is zero in the entries of a plan.
type Unknown struct {
	Grace         bool // the grace period may be any
	Hash          bool // the built-in partitioner may be any
	Usage         bool // the last topology may not use the topic, although Unused is nil
	Watermarks    bool // the job may be running on offsets without watermarks, although Inventory.Adopted does not list them
	NewFields     bool // a field that the shapes lack may belong to one of Weir's own types
	DroppedFields bool // so may a field that they mark as dropped
}

// Piece describes a state variable of a processor.
type Piece struct {
	Kind     string `json:"kind"`
	Encoding string `json:"encoding"`
	Dropped  bool   `json:"dropped,omitempty"` // it is no longer declared, but may have rows
}

// Partials describes the partial aggregates of a repartition topic, each kind by its graph.Node.PartialDefinition. They are rows of a store
// on their way to it, so a release that keeps the store's rows can usually merge them. Any other release needs a topic without them.
type Partials struct {
	Written []string `json:"written,omitempty"` // by the last release, or an earlier one whose records may be unprocessed
	Merged  []string `json:"merged,omitempty"`  // by the last release
}

// The roles of internal topics.
const (
	Changelog   = "changelog"
	Repartition = "repartition"
	DatabaseLog = "database-log"
)

// Clone returns a copy whose topics can be changed.
func (inv *Inventory) Clone() *Inventory {
	if inv == nil {
		return &Inventory{Layout: layout, Topics: map[string]Topic{}}
	}
	c := *inv
	c.Topics = maps.Clone(inv.Topics)
	return &c
}

// equal reports whether two inventories have the same encoded content, ignoring write metadata.
func (inv *Inventory) equal(other *Inventory) bool {
	content := func(inv Inventory) []byte {
		inv.Layout, inv.Read, inv.By = 0, 0, ""
		b, _ := json.Marshal(inv) // an inventory that cannot be encoded fails when it is written
		return b
	}
	return inv != nil && bytes.Equal(content(*inv), content(*other))
}

// SameTopics reports whether two inventories, which may be nil, have the same entries and sinks.
func (inv *Inventory) SameTopics(other *Inventory) bool {
	a, b := inv.Clone(), other.Clone()
	return reflect.DeepEqual(a.Topics, b.Topics) && reflect.DeepEqual(a.Outline, b.Outline)
}

// Match returns a copy of the inventory with Matched set to topics.
func (inv *Inventory) Match(topics []string) *Inventory {
	next := inv.Clone()
	next.Matched = slices.Sorted(slices.Values(topics))
	return next
}

// Reserve returns a copy of the inventory in which topics are reserved, unless they are in use.
func (inv *Inventory) Reserve(topics []string) *Inventory {
	next := inv.Clone()
	next.Reserved = slices.Compact(slices.Sorted(slices.Values(slices.Concat(next.Reserved, topics))))
	next.ReleaseReservations()
	return next
}

// ReleaseReservations removes the reservations of the topics that have an entry.
func (inv *Inventory) ReleaseReservations() {
	inv.Reserved = slices.DeleteFunc(slices.Clone(inv.Reserved), func(topic string) bool {
		return inv.Topics[topic].Role != "" || slices.Contains(inv.Edits, topic)
	})
}

// Names lists the internal topics, in order.
func (inv *Inventory) Names() []string {
	if inv == nil {
		return nil
	}
	return slices.Sorted(maps.Keys(inv.Topics))
}

// Knows reports whether the application has consumed the input topic before. It returns true if no inputs are recorded.
func (inv *Inventory) Knows(input string) bool {
	return inv == nil || inv.Inputs == nil || slices.Contains(inv.Inputs, input)
}

// decode reads a record of the inventory's topic.
func decode(topic string, value []byte) (*Inventory, error) {
	var inv Inventory
	if err := json.Unmarshal(value, &inv); err != nil || inv.Layout == 0 {
		return nil, fmt.Errorf("topic %s contains a record that Weir did not write (%w); the topic is reserved for metadata "+
			"about internal topics: delete it, and start the release that ran last, which recreates it; Weir then no longer knows of "+
			"earlier restores and backfills", topic, cmp.Or(err, errNoLayout))
	}
	if inv.Layout > pausedLayout {
		return nil, fmt.Errorf("topic %s was written by a newer version of Weir (format %d; this version supports %d); upgrade Weir",
			topic, inv.Layout, pausedLayout)
	}
	return &inv, nil
}

// UnmarshalJSON decodes a record of any version, whether it is in the inventory topic or in a savepoint.
func (inv *Inventory) UnmarshalJSON(text []byte) error {
	type fields Inventory // without this method
	if err := json.Unmarshal(text, (*fields)(inv)); err != nil {
		return err
	}
	if inv.Topics == nil {
		inv.Topics = map[string]Topic{}
	}
	inv.upgrade()
	return nil
}

var errNoLayout = errors.New("the internal-topic metadata record has no format version")
