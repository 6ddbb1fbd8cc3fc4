package get

import (
	"context"
	"encoding/json"
	"iter"
	"net/url"
	"strconv"
)

// VariableQuery selects the rows of a state variable that holds one value or one map per key.
type VariableQuery struct {
	Store, Variable string
	Key             *string // as the query API takes it; nil for all keys
	Entry           *string // the key within a map; nil for all entries
	After           string  // topic/partition/offset of a record that must be processed first; may be empty
}

// VariableRow is a row of a state variable, in JSON.
type VariableRow struct {
	Key   json.RawMessage // the record key if the query has no key
	Value json.RawMessage
	Error string // why Value could not be rendered
}

// Variable iterates over the selected rows, one page at a time. An error ends the iteration.
func (c *Client) Variable(ctx context.Context, q VariableQuery) iter.Seq2[VariableRow, error] {
	return func(yield func(VariableRow, error) bool) {
		client, err := c.connect(ctx)
		if err != nil {
			yield(VariableRow{}, err)
			return
		}
		path := "/stores/" + url.PathEscape(q.Store) + "/kept/" + url.PathEscape(q.Variable)
		p := url.Values{"limit": {strconv.Itoa(perPage)}}
		if q.Key != nil {
			p.Set("key", *q.Key)
		}
		if q.Entry != nil {
			p.Set("entry", *q.Entry)
		}
		if q.After != "" {
			p.Set("after", q.After)
			p.Set("wait", "20s")
		}
		for {
			var page struct {
				Rows []VariableRow
				Next string
			}
			if _, err := client.queryWithRetries(ctx, path, p, &page); err != nil {
				yield(VariableRow{}, err)
				return
			}
			for _, r := range page.Rows {
				if !yield(r, nil) {
					return
				}
			}
			if page.Next == "" {
				return
			}
			p.Set("page", page.Next)
		}
	}
}
