package console

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/cmd/streamrun/internal/cli"
	"github.com/weirstream/weir/cmd/streamrun/internal/get"
	"github.com/weirstream/weir/internal/job/describe"
	"github.com/weirstream/weir/internal/kafka/topicio"
	"github.com/weirstream/weir/internal/query/jsonview"
)

// The end of a view's topic that is read, in offsets.
const (
	tailOfTopic        = 10_000
	minTailOfPartition = 100
)

// topicRows returns the newest committed rows of a view that has no store.
func (a *api) topicRows(ctx context.Context, v describe.View, key *string) (rowsResponse, error) {
	r := responseOf(nil, v.Columns)
	if v.Topic == "" {
		r.Note = "This view has neither a store nor a topic. To see its rows here, make it a materialized view with a topic."
		return r, nil
	}
	records, isWhole, err := a.tail(ctx, v, key)
	if err != nil {
		return r, fmt.Errorf("cannot read the rows of view %s from topic %s: %w", v.Name, v.Topic, err)
	}
	var rows []get.Row
	for _, record := range records {
		if !json.Valid(record.Value) {
			r.Note = fmt.Sprintf("The rows are in topic %s, whose format the console cannot decode.", v.Topic)
			return r, nil
		}
		rows = append(rows, get.Row{Key: cli.Printable(record.Key), Value: string(record.Value)})
	}
	r = responseOf(rows, v.Columns)
	r.Note = fmt.Sprintf("The newest rows in topic %s.", v.Topic)
	if !isWhole {
		r.Note += " Only the end of the topic was read."
	}
	return r, nil
}

// tail returns the records at the end of a view's topic that no later one replaces, newest first. It returns one more than maxRows.
func (a *api) tail(ctx context.Context, v describe.View, key *string) (newest []*kgo.Record, isWhole bool, err error) {
	ranges, err := topicio.Bounds(ctx, a.Client, topicio.LastStable, v.Topic)
	if err != nil {
		return nil, false, err
	}
	isWhole = true
	for p, r := range ranges {
		if from := r.To - max(tailOfTopic/int64(len(ranges)), minTailOfPartition); from > r.From {
			ranges[p], isWhole = topicio.Range{From: from, To: r.To}, false
		}
	}
	latest := map[string]*kgo.Record{}
	for r, err := range topicio.Scan(ctx, a.Client.Opts(), ranges) {
		switch {
		case err != nil:
			return nil, false, err
		case key != nil && cli.Printable(r.Key) != *key:
		case !v.Updates:
			latest[fmt.Sprint(r.Partition, ":", r.Offset)] = r
		case r.Value == nil:
			delete(latest, string(r.Key))
		default:
			latest[string(r.Key)] = r
		}
	}
	newest = slices.SortedFunc(maps.Values(latest), func(a, b *kgo.Record) int {
		return cmp.Or(b.Timestamp.Compare(a.Timestamp), cmp.Compare(b.Offset, a.Offset), cmp.Compare(a.Partition, b.Partition))
	})
	return newest[:min(len(newest), maxRows+1)], isWhole, nil
}

// cellsOf splits a JSON object into the texts of its columns, because JavaScript would round large numbers. It returns nil for any other
// value.
func cellsOf(value string, columns []string) (cells []*string) {
	var fields map[string]json.RawMessage
	if len(columns) == 0 || json.Unmarshal([]byte(value), &fields) != nil {
		return nil
	}
	for _, name := range columns {
		var cell *string
		if field := fields[name]; field != nil && string(field) != "null" {
			cell = new(jsonview.Text(field))
		}
		cells = append(cells, cell)
	}
	return cells
}
