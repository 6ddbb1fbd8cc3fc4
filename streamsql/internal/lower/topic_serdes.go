package lower

import (
	"encoding/json"
	"fmt"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/weirstream/weir/streamsql/internal/operator"
	"github.com/weirstream/weir/streamsql/internal/plan"
	"github.com/weirstream/weir/streamsql/internal/value"
)

// A rowSerde reads and writes rows as JSON objects.
type rowSerde struct {
	columnShape
	decoder *value.Decoder
	encoder *value.Encoder
}

func newRowSerde(shape columnShape) *rowSerde {
	return &rowSerde{shape, value.NewDecoder(shape.columns), value.NewEncoder(shape.columns)}
}

func newTableSerde(t *plan.Table) *rowSerde {
	return newRowSerde(columnShape{t.Columns, t.PrimaryKey, t.TimeColumn})
}

func (s *rowSerde) Describe() string { return operator.JSONSerde{}.Describe() }

func (s *rowSerde) Append(dst []byte, c change) ([]byte, error) {
	return s.encoder.Append(dst, c.New), nil
}

func (s *rowSerde) Decode(src []byte) (change, error) {
	row, err := s.decoder.Decode(src)
	if err == nil && s.time >= 0 {
		_, err = operator.EventTime(row[s.time])
	}
	return change{New: row}, err
}

// An encodedSerde writes the rows of a view's table, which are JSON already.
type encodedSerde struct {
	operator.JSONSerde
	columnShape
}

// A columnShape tells streamrun the columns of a topic.
type columnShape struct {
	columns []value.Column
	key     []int
	time    int // or -1
}

func shapeOf(v *plan.View) columnShape { return columnShape{v.Columns, v.Key, -1} }

var fieldTypes = map[value.Kind]reflect.Type{
	value.Bool: reflect.TypeFor[*bool](), value.Int: reflect.TypeFor[*int32](), value.BigInt: reflect.TypeFor[*int64](),
	value.Double: reflect.TypeFor[*float64](), value.Numeric: reflect.TypeFor[*json.Number](), value.Text: reflect.TypeFor[*string](),
	value.Date: reflect.TypeFor[*time.Time](), value.Timestamp: reflect.TypeFor[*time.Time](),
	value.TimestampTZ: reflect.TypeFor[*time.Time](),
	value.Interval:    reflect.TypeFor[*string](), value.JSONB: reflect.TypeFor[json.RawMessage](),
}

// timeForms tells apart the types that time.Time stands for.
var timeForms = map[value.Kind]string{value.Date: "date", value.Timestamp: "local"}

// Shape returns a struct type with the same JSON fields.
func (s columnShape) Shape() reflect.Type {
	var fields []reflect.StructField
	for i, c := range s.columns {
		var roles []string
		if n := slices.Index(s.key, i); n >= 0 {
			roles = append(roles, "key="+strconv.Itoa(n))
		}
		if i == s.time {
			roles = append(roles, "time")
		}
		if form := timeForms[c.Type.Kind]; form != "" {
			roles = append(roles, form)
		}
		tag := fmt.Sprintf("json:%q weir:%q", c.Name, strings.Join(roles, ","))
		fields = append(fields, reflect.StructField{Name: "Column" + strconv.Itoa(i), Type: fieldTypes[c.Type.Kind], Tag: reflect.StructTag(tag)})
	}
	return reflect.StructOf(fields)
}
