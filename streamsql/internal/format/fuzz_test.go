package format

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/weirstream/weir/internal/test/kit/fuzztest"
	"github.com/weirstream/weir/streamsql/internal/plan"
	"github.com/weirstream/weir/streamsql/internal/value"
)

// The input is tried as the value and as the key of a change event, with a column of each type.
func FuzzChangeEvent(f *testing.F) {
	var readers []*Values
	for kind := value.Unknown + 1; kind <= value.JSONB; kind++ {
		column := value.Column{Name: "c", Type: value.Type{Kind: kind}}
		if kind == value.Numeric {
			column.Type.Precision, column.Type.Scale = 10, 2
		}
		table := &plan.Table{Columns: []value.Column{column}, PrimaryKey: []int{0}}
		table.Owner = &plan.Owner{}
		table.Format, table.Envelope = plan.JSON, "debezium"
		table.Decimals, table.TimeUnits = "precise", []time.Duration{time.Millisecond}
		readers = append(readers, NewValues(table, nil))
	}
	for _, c := range []struct{ field, schema string }{
		{`"-0001-02-03T04:05:06Z"`, `"type":"string"`},
		{`1700000000000000`, `"type":"int64","name":"io.debezium.time.MicroTimestamp"`},
		{`"BNI="`, `"type":"bytes","name":"org.apache.kafka.connect.data.Decimal","parameters":{"scale":"2"}`},
		{`{"scale":1,"value":"MTI="}`, `"type":"struct","name":"io.debezium.data.VariableScaleDecimal"`},
		{`[19000,null]`, `"type":"array","items":{"type":"int32","name":"io.debezium.time.Date"}`},
	} {
		fields, row := `"fields":[{"field":"c",`+c.schema+`}]`, `{"c":`+c.field+`}`
		event := `{"op":"c","after":` + row + `}`
		f.Add([]byte(event))
		f.Add([]byte(`{"schema":{` + fields + `},"payload":` + row + `}`))
		f.Add([]byte(`{"schema":{"fields":[{"field":"after","type":"struct",` + fields + `}]},"payload":` + event + `}`))
	}
	fuzztest.Decoder(f, func(t *testing.T, data []byte) {
		for _, v := range readers {
			_, _ = keyDecoder{table: v.table}.decode(data)
			e, err := v.Decode(data)
			if err != nil || e.Row == nil || e.Row[0].IsNull() {
				continue
			}
			again, err := value.Parse(v.table.Columns[0].Type, e.Row[0].String())
			require.NoError(t, err)
			require.Equal(t, e.Row[0], again)
		}
	}, []byte(`{"c":1}`))
}
