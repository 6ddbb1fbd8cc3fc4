package rows

import (
	"encoding/json"

	"github.com/weirstream/weir/internal/dataflow/graph"
)

// Render returns the JSON that interactive queries show for a value.
func Render(value any) (json.RawMessage, error) { return render(value) }

// RewriteRecord replaces each user value in the value of a record of the repartition topic that n reads.
func RewriteRecord(n *graph.Node, payload []byte, f func(value []byte) ([]byte, error)) ([]byte, error) {
	return rewrite(&n.Rows, n.Rows.Values[0], payload, func(i item) ([]byte, error) { return f(i.value) })
}
