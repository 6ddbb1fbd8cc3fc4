package database

import (
	"encoding/json"
	"fmt"
	"slices"
	"strings"

	"github.com/weirstream/weir/streamsql/internal/plan"
)

// foreignSlotError refuses a slot that the job has not created. Reading it would take the changes away from its owner.
func foreignSlotError(slot string) error {
	return fmt.Errorf("replication slot %s exists, but this job has never captured it on these brokers, so a job of the same name on "+
		"another Kafka cluster may need it; correct the brokers, or choose another application_name, or, if nothing needs the slot, run: "+
		"SELECT pg_drop_replication_slot('%[1]s');", slot)
}

// startOver says how to replace the topics of all tables. The source never continues the old ones by itself, because a missing slot
// can also mean that the URL leads to the wrong database.
func (c capture) startOver() string { return "to start over, " + c.moveToNewTopics(c.tables) }

func (c capture) moveToNewTopics(tables []*plan.Table) string {
	var topics, calls []string
	for _, t := range tables {
		topics = append(topics, t.Topic)
		if t.Owner.HasStores {
			calls = append(calls, c.nextBackfill(t.Owner.Name))
		}
	}
	advice := "write a new topic in the file in place of " + strings.Join(topics, " and of ")
	if len(calls) > 0 {
		advice += ", add " + strings.Join(calls, " ")
	}
	return advice + ` and run "streamrun deploy"`
}

func (c capture) nextBackfill(name string) string {
	revision := 0
	for _, d := range c.calls {
		if d.Procedure == plan.Backfill && d.Name == name {
			revision = max(revision, d.Revision)
		}
	}
	return fmt.Sprintf("CALL backfill('%s', %d);", strings.ReplaceAll(name, "'", "''"), revision+1)
}

// sizeRemedies implements tablehooks.Capture.SizeRemedies.
func (c capture) sizeRemedies(app, topic string, row []byte) (remedies []string) {
	const mebibyte = 1 << 20
	i := slices.IndexFunc(c.tables, func(t *plan.Table) bool { return t.Topic == topic })
	t, column := c.tables[i], largestColumn(row)
	limit := (len(row)/mebibyte + 2) * mebibyte // with room for the key and the headers
	raise := fmt.Sprintf("set max.message.bytes=%d for topic %s", limit, topic)
	switch {
	case column == "" || declares(t, column):
		raise += fmt.Sprintf(", and before that for the job's topics %s-*-changelog and %[1]s-*-repartition, and those of its views", app)
	case t.Excluded == nil: // the option exclude would send all other undeclared columns to Kafka
		remedies = append(remedies, "to omit the row's largest column, which the file does not declare, "+c.moveToNewTopics(c.tables[i:i+1]))
	default:
		var excluded []string
		for _, name := range append(slices.Clone(t.Excluded), column) {
			excluded = append(excluded, strings.ReplaceAll(sqlName(name), "'", "''"))
		}
		remedies = append(remedies, fmt.Sprintf("give table %s the option exclude = '%s', which omits the row's largest column, and "+
			"restart the job", t.Owner.Name, strings.Join(excluded, ", ")))
	}
	return append(remedies, raise, fmt.Sprintf("shorten or delete the row in %s; the database's log keeps the large version, so if this "+
		"error remains, %s", t.Captured, c.moveToNewTopics(c.tables[i:i+1])))
}

// largestColumn returns "" for a tombstone.
func largestColumn(row []byte) (largest string) {
	var fields map[string]json.RawMessage
	_ = json.Unmarshal(row, &fields) // the capture has written it
	for name, field := range fields {
		if len(field) > len(fields[largest]) {
			largest = name
		}
	}
	return largest
}
