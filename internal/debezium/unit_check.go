package debezium

import (
	"cmp"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/weirstream/weir/internal/data/remedy"
	"github.com/weirstream/weir/state"
	"github.com/weirstream/weir/stream"
)

const unitsVariable = "units"

// unitCopies is the number of keys under which a task stores a unit. Entries move with their keys if the partition count changes, and
// each new task needs one. With 16 times the partitions, about one task in 15 million gets none.
const unitCopies = 256

// A unitCheck rejects the events whose units differ from the first that its task has accepted. If the task has none, as in a small
// table, it relies on the other tasks of its process, and of the process that has written the row.
type unitCheck[K any] struct {
	store    string
	finder   *unitFinder
	stored   *state.Map[K, units]
	copies   map[string]map[string]int // the number of entries by column and unit
	accepted string                    // the last header that has passed, and whose units need no more copies
}

func newUnitCheck[K any](op *stream.Operator, store string, finder *unitFinder) *unitCheck[K] {
	return &unitCheck[K]{store: store, finder: finder, stored: op.TaskMap[K, units](unitsVariable)}
}

// load reads the stored units, and shares them with the other tasks of the process.
func (c *unitCheck[K]) load() {
	c.copies = map[string]map[string]int{}
	for _, entry := range c.stored.All() {
		c.count(entry)
	}
	for column, copies := range c.copies {
		for unit := range copies {
			c.finder.first.Store(column, unit)
		}
	}
}

func (c *unitCheck[K]) check(key K, header []byte) error {
	if len(header) == 0 || string(header) == c.accepted {
		return nil
	}
	var row rowUnits
	if err := json.Unmarshal(header, &row); err != nil {
		return fmt.Errorf("invalid header %s: %w", unitsHeader, err)
	}
	scarce := units{}
	for _, column := range slices.Sorted(maps.Keys(row.Current)) {
		unit, copies := row.Current[column], c.copies[column]
		if earlier, ok := row.Earlier[column]; ok && len(copies) == 0 {
			return c.changed(column, earlier, unit)
		}
		if earlier, ok := c.finder.first.Load(column); ok && len(copies) == 0 && earlier != unit {
			return c.changed(column, earlier.(string), unit)
		}
		for earlier := range copies {
			if earlier != unit {
				return c.changed(column, earlier, unit)
			}
		}
		if copies[unit] < unitCopies {
			scarce[column] = unit
		}
	}
	if len(scarce) == 0 {
		c.accepted = string(header)
	} else {
		c.copyTo(key, scarce)
	}
	return nil
}

// copyTo adds units to the entry of a key. It modifies added.
func (c *unitCheck[K]) copyTo(key K, added units) {
	entry, _ := c.stored.Get(key)
	for column := range entry {
		delete(added, column)
	}
	if len(added) > 0 {
		c.count(added)
		maps.Copy(added, entry)
		c.stored.Put(key, added)
	}
}

func (c *unitCheck[K]) count(entry units) {
	for column, unit := range entry {
		if c.copies[column] == nil {
			c.copies[column] = map[string]int{}
		}
		c.copies[column][unit]++
	}
}

func (c *unitCheck[K]) changed(key, from, to string) error {
	const none = "a type without a unit"
	_, column, _ := strings.Cut(key, ":")
	return stream.Permanent(fmt.Errorf("column %s has changed from %s to %s, so its Go field would misread the new values. "+
		"First deploy a release that only sets the error policy Skip, and let it get past these events. Then, in a second release, "+
		"change the field to *big.Rat, json.Number or time.Time, and repair the table"+remedy.List(
		"if the column is in the key, have Debezium capture the table into a new topic, and read that topic",
		"otherwise, if the topic still has all events and the new Go type can read them (time.Time cannot read a former BIGINT), "+
			"add top.Backfill(%q, REVISION)",
		"otherwise, convert the stored rows with top.Migrate, and have Debezium take a new snapshot",
	), column, cmp.Or(from, none), cmp.Or(to, none), c.store))
}
