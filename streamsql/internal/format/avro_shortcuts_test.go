package format

import (
	"encoding/binary"
	"errors"
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/sr"
	"github.com/twmb/franz-go/pkg/sr/srfake"

	"github.com/weirstream/weir/internal/test/kit/tier"
	"github.com/weirstream/weir/serde"
	"github.com/weirstream/weir/streamsql/internal/plan"
	"github.com/weirstream/weir/streamsql/internal/value"
)

func TestAvroShortcutsGiveTheRowsOfJSON(t *testing.T) {
	r := srfake.New()
	defer r.Close()
	t.Setenv(RegistryVariable, r.URL())
	for i, field := range []string{
		`"int"`, `["null","long"]`, `["string","null"]`, `["int","string"]`, `"boolean"`, `{"type":"array","items":"long"}`,
		`{"type":"long","logicalType":"timestamp-millis"}`, `["null",{"type":"long","logicalType":"local-timestamp-micros"}]`,
		`{"type":"long","connect.name":"io.debezium.time.MicroTimestamp"}`, `{"type":"int","logicalType":"date"}`,
	} {
		topic, taken, random := fmt.Sprint("t", i), 0, tier.Random(t)
		schema := `{"type":"record","name":"R","fields":[{"name":"X","type":` + field + `},{"name":"y","type":"null"}]}`
		id, _, err := r.RegisterSchema(topic+"-value", sr.Schema{Schema: schema})
		require.NoError(t, err)
		for kind := range value.JSONB + 1 {
			column := value.Column{Name: "x", Type: value.Type{Kind: kind}, NotNull: kind == value.Int}
			if kind == value.Unknown { // the first field has no column
				column = value.Column{Name: "y", Type: textType}
			}
			v := NewValues(&plan.Table{Columns: []value.Column{column}, Encoding: plan.Encoding{Format: plan.Avro}}, nil)
			require.NoError(t, v.subject.Prepare(t.Context(), serde.Use{Topic: topic}))
			for range 2000 {
				src := binary.BigEndian.AppendUint32([]byte{0}, uint32(id))
				for range random.IntN(5) {
					src = binary.AppendVarint(src, []int64{random.Int64N(3), int64(random.Uint64()) >> random.IntN(64)}[random.IntN(2)])
				}
				if row := v.shortcuts.decode(src); row != nil {
					taken++
					require.Equal(t, rowOfJSON(t, v, src), row, "%s as %s: %x", field, kind, src)
				}
			}
		}
		require.Positive(t, taken, field)
	}
}

func rowOfJSON(t *testing.T, v *Values, src []byte) value.Row {
	json, err := v.subject.decode(src)
	for errors.As(err, new(*serde.TemporaryError)) { // the lookup is slow
		json, err = v.subject.decode(src)
	}
	require.NoError(t, err, "%x", src)
	row, err := v.rows.Decode(json)
	require.NoError(t, err, "%s", json)
	return row
}
