package sagacheck

import (
	"context"
	"encoding/json"
	"fmt"
	"regexp"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/internal/dataflow/graph"
	"github.com/weirstream/weir/internal/job/savepoint/rows"
	"github.com/weirstream/weir/internal/kafka/topicio"
	"github.com/weirstream/weir/internal/storage/topics"
)

// OpenCommands reads the changelog of the coordinator n, and returns the [SentRecords] of its sagas, without partitions.
func OpenCommands(ctx context.Context, k *topics.Manager, n *graph.Node, changelog string) (records []*kgo.Record, _ error) {
	reader, err := rows.NewSagaReader(n)
	if err != nil {
		return nil, err
	}
	ranges, err := topicio.Bounds(ctx, k.Client, topicio.LastStable, changelog)
	if err != nil {
		return nil, err
	}
	type openSaga struct {
		key string
		row any
	}
	open := map[string]openSaga{} // by row key
	for r, err := range topicio.Scan(ctx, k.Inventory.Options, ranges) {
		if err != nil {
			return nil, err
		}
		delete(open, string(r.Key))
		if r.Value == nil || !reader.HoldsProgress(r.Key) {
			continue
		}
		key, row, err := reader.Decode(r.Key, r.Value)
		if err != nil {
			return nil, err
		}
		if n.Saga.ProgressOf(row).Open {
			open[string(r.Key)] = openSaga{string(key), row}
		}
	}
	for _, s := range open {
		values, err := SentRecords(s.row)
		if err != nil {
			return nil, err
		}
		for _, value := range values {
			records = append(records, &kgo.Record{Topic: n.Saga.Replies, Key: []byte(s.key), Value: value})
		}
	}
	return records, nil
}

// SentRecords returns a value for the reply topic for each command of a saga that may have left no record there. Like streamrun, it
// reads the decoded progress row by its JSON names.
func SentRecords(row any) (values [][]byte, _ error) {
	type command struct {
		Step    string
		Attempt int
	}
	var saga struct {
		command
		ID, Phase string
		Done      []string
		Branches  []command
	}
	text, err := json.Marshal(row)
	if err == nil {
		err = json.Unmarshal(text, &saga)
	}
	if err != nil {
		return nil, fmt.Errorf("cannot read the progress of a saga: %w", err)
	}
	commands := saga.Branches
	if saga.Phase == "compensating" { // it has not waited for the replies of the steps that were open
		for _, step := range append(saga.Done, saga.Step) {
			commands = append(commands, command{step, 1})
		}
		saga.Step += ":undo"
	}
	for _, c := range append(commands, saga.command) {
		if c.Attempt > 0 {
			values = append(values, fmt.Appendf(nil, `{"id":"%s:%s","attempt":%d,"outcome":"sent"}`, saga.ID, c.Step, c.Attempt))
		}
	}
	return values, nil
}

var commandID = regexp.MustCompile(`^([0-9a-f]{32}):([^:]+)`)

// CommandOf returns the saga ID and the step of the command that a record of a reply topic names, if it names one.
func CommandOf(reply *kgo.Record) (sagaID, step string, ok bool) {
	var message struct{ ID string }
	if json.Unmarshal(reply.Value, &message) != nil {
		return "", "", false
	}
	parts := commandID.FindStringSubmatch(message.ID)
	if parts == nil {
		return "", "", false
	}
	return parts[1], parts[2], true
}
