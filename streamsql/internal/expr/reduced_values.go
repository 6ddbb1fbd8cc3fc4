package expr

import (
	"crypto/sha256"
	"encoding/base64"
	endian "encoding/binary"
	"errors"
	"strings"

	"github.com/weirstream/weir/streamsql/internal/value"
)

// A *reduced* value takes the place of a text or jsonb of which only some parts are read. It is a row with the ID and the result of each
// part, in Base64. It has the other of the two kinds, which tells it from the values of its column.
//
// A part that fails has no result. The results of its operands are listed instead, so it fails with its own error, and only if it is read.
//
// Reduced values are stored, and a retraction must equal its row. Neither the format nor the rule for what is reduced may change.

// minReduced is the length below which a value stays whole.
const minReduced = 64

var errPartIsMissing = errors.New("the row was stored with only those parts of a text or jsonb value that an earlier version of the " +
	"query used, and this query needs another part; backfill the view: add CALL backfill('view', 1) with its name, or raise the " +
	"revision in that call, and run streamrun deploy")

func isReduced(v value.Value, column value.Type) bool { return !v.IsNull() && v.Kind() != column.Kind }

// idOf identifies a part on the first column.
func idOf(part *Expr) value.Value {
	sum := sha256.Sum256([]byte(part.String()))
	return value.NewBigInt(int64(endian.BigEndian.Uint64(sum[:])))
}

// Reducer returns the function that reduces a column to some parts, which are on the first column. It never fails, and keeps a value
// that is no longer than its reduced form. A value that is already reduced to more parts has the same result as the whole one.
func Reducer(column *Expr, parts []*Expr) Eval {
	compiled := make([]storedPart, len(parts))
	for i, part := range parts {
		compiled[i] = newStoredPart(part)
	}
	return remembering(column.Index, func(row value.Row) (value.Value, error) {
		v := row[column.Index]
		isWhole := !isReduced(v, column.Type)
		if isWhole && len(v.Text()) < minReduced {
			return v, nil
		}
		var results value.Row
		for _, part := range compiled {
			if !part.addTo(&results, value.Row{v}) {
				return v, nil
			}
		}
		reduced := encodeResults(results, column.Type)
		if isWhole && len(reduced.Text()) >= len(v.Text()) {
			return v, nil
		}
		return reduced, nil
	})
}

type storedPart struct {
	*Expr
	id   value.Value
	eval Eval
}

func newStoredPart(e *Expr) storedPart { return storedPart{e, idOf(e), compilePart(e)} }

// addTo adds what is needed to compute the part later. It reports false if that is the whole value.
func (p storedPart) addTo(results *value.Row, input value.Row) bool {
	if result, err := p.eval(input); err == nil {
		*results = append(*results, p.id, result)
		return true
	}
	for _, arg := range p.Args {
		switch {
		case arg.Op == OpColumn:
			return false
		case arg.OnlyColumn() == nil: // a constant
		case !newStoredPart(arg).addTo(results, input):
			return false
		}
	}
	return true
}

func encodeResults(results value.Row, column value.Type) value.Value {
	text := base64.RawStdEncoding.EncodeToString(value.AppendRow(nil, results))
	if column.Kind == value.Text {
		return value.NewJSONB(`"` + text + `"`)
	}
	return value.NewText(text)
}

func decodeResults(reduced value.Value) (value.Row, error) {
	data, err := base64.RawStdEncoding.DecodeString(strings.Trim(reduced.Text(), `"`))
	if err != nil {
		return nil, err
	}
	results, _, err := value.DecodeRow(data)
	return results, err
}

// resultIndex returns the position of a part's result, or -1.
func resultIndex(results value.Row, id value.Value) int {
	for i := 1; i < len(results); i += 2 {
		if results[i-1] == id {
			return i
		}
	}
	return -1
}

// readerOf returns the function that computes a part on the first column from a reduced value.
func readerOf(part *Expr) func(reduced value.Value) (value.Value, error) {
	id := idOf(part)
	return func(reduced value.Value) (value.Value, error) {
		results, err := decodeResults(reduced)
		if err != nil {
			return null, err
		}
		if i := resultIndex(results, id); i >= 0 {
			return results[i], nil
		}
		return computeFromOperands(part, results)
	}
}

// computeFromOperands repeats the failure of a part.
func computeFromOperands(part *Expr, results value.Row) (value.Value, error) {
	isComplete := true
	onResults := part.Rewrite(func(sub *Expr) *Expr {
		if i := resultIndex(results, idOf(sub)); i >= 0 {
			return Column(i, sub.Type)
		}
		isComplete = isComplete && sub.Op != OpColumn
		return nil
	})
	if !isComplete {
		return null, errPartIsMissing
	}
	return Compile(onResults)(results)
}
