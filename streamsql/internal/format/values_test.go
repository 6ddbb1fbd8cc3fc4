package format

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/sr"
	"github.com/twmb/franz-go/pkg/sr/srfake"

	"github.com/weirstream/weir/serde"
	"github.com/weirstream/weir/streamsql/internal/plan"
	"github.com/weirstream/weir/streamsql/internal/value"
)

type absentColumns struct{ columns []int }

func (a *absentColumns) NotInSchema(column int, _ []string) { a.columns = append(a.columns, column) }

func TestColumnThatTheLatestSchemaLacksIsReported(t *testing.T) {
	const (
		avroRow = `{"type":"record","name":"Row","fields":[{"name":"userId","type":"int"},{"name":"Amount","type":"int"}]}`
		jsonRow = `{"type":"object","properties":{"userId":{"type":"integer"},"Amount":{"type":"integer"}}}`
		proto   = `syntax = "proto3"; message Row { int32 userId = 1; int32 Amount = 2; }`
	)
	columns := []value.Column{{Name: "user"}, {Name: "amount"}, {Name: "id", Quoted: true}, {Name: "made", Generated: true}}
	for _, c := range []struct {
		format           plan.Format
		envelope, schema string
		want             []int
	}{
		{plan.Avro, "", avroRow, []int{0, 2}},
		{plan.Avro, "debezium", `{"type":"record","name":"E","fields":[{"name":"after","type":["null",` + avroRow + `]}]}`, []int{0, 2}},
		{plan.Protobuf, "", proto, []int{0, 2}},
		{plan.Protobuf, "debezium", proto + ` message E { Row after = 1; int32 user = 2; }`, []int{0, 2}},
		{plan.JSONSchema, "", jsonRow, []int{0, 2}},
		{plan.JSONSchema, "debezium", `{"properties":{"after":{"oneOf":[{"type":"null"},` + jsonRow + `]}}}`, []int{0, 2}},
		{plan.JSONSchema, "", `{"type":"object"}`, nil},
		{plan.JSONSchema, "debezium", jsonRow, nil},
	} {
		t.Run(fmt.Sprint(c.format, " ", c.envelope), func(t *testing.T) {
			r := srfake.New()
			defer r.Close()
			t.Setenv(RegistryVariable, r.URL())
			_, _, err := r.RegisterSchema("t-value", sr.Schema{Schema: c.schema, Type: schemaTypes[c.format]})
			require.NoError(t, err)
			table, absent := &plan.Table{Columns: columns}, &absentColumns{}
			table.Format, table.Envelope = c.format, c.envelope
			require.NoError(t, NewValues(table, absent).subject.Prepare(t.Context(), serde.Use{Topic: "t"}))
			require.Equal(t, c.want, absent.columns)
		})
	}
}

func TestTableThatMisnamesTheLatestSchemaIsRefused(t *testing.T) {
	fields := []string{"userId", "Amount"}
	for want, columns := range map[string][]value.Column{
		`declare the column as "userId"`: {{Name: "user_id"}, {Name: "amount"}},
		"no field matches a column":      {{Name: "id"}, {Name: "total"}},
	} {
		require.ErrorContains(t, checkFields(&plan.Table{Columns: columns}, fields, &absentColumns{}), want)
	}
	corrected, absent := []value.Column{{Name: "userId", Quoted: true}, {Name: "amount"}}, &absentColumns{}
	require.NoError(t, checkFields(&plan.Table{Columns: corrected}, fields, absent))
	require.Empty(t, absent.columns)
}
