package operator

import (
	"slices"

	"github.com/weirstream/weir/streamsql/internal/plan"
	"github.com/weirstream/weir/streamsql/internal/value"
)

// PrimaryKeyCheck rejects the records which prove that the Kafka keys of a table do not stand for its primary key.
func PrimaryKeyCheck(t *plan.Table) (replace func(stored, next Change) error, noKey error) {
	failure := func(cause string) error {
		return t.At.Errorf("%s; key the topic by the PRIMARY KEY of table %s, or remove that and select the latest rows with DISTINCT ON. "+
			"To continue without this record, give the table the option dead_letters = 'topic' or on_error = 'skip'", cause, t.Owner.Name)
	}
	otherRow := failure("the record would replace a row that has the same Kafka key but another primary key")
	return func(stored, next Change) error {
		if slices.ContainsFunc(t.PrimaryKey, func(column int) bool { return value.Compare(stored.New[column], next.New[column]) != 0 }) {
			return otherRow
		}
		return nil
	}, failure("the record has no key to identify its row")
}
