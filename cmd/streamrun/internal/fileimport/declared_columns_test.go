package fileimport

import (
	"encoding/json"
	"reflect"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/weirstream/weir/internal/job/describe"
)

type declaring[T any] struct{}

func (declaring[T]) Shape() reflect.Type { return reflect.TypeFor[T]() }

func declaredTopic[T any]() describe.Topic {
	c := describe.ColumnsOf(declaring[T]{})
	return describe.Topic{Name: "in", Key: "string", Value: "json", Takes: &describe.InputFormat{Value: c.Shape, Columns: c}}
}

func TestLoadWithDeclaredColumns(t *testing.T) {
	began := time.Now().Truncate(time.Millisecond)
	timed := declaredTopic[struct {
		ID *int64     `json:"id" weir:"key=0"`
		At *time.Time `json:"at" weir:"time"`
	}]()
	composite := declaredTopic[struct {
		N    *json.Number `json:"n" weir:"key=1"`
		Name *string      `json:"name" weir:"key=0"`
		Day  *time.Time   `json:"day" weir:"key=2,date"`
	}]()
	keyless := declaredTopic[struct {
		Name *string         `json:"name"`
		Doc  json.RawMessage `json:"doc"`
	}]()
	for _, c := range []struct {
		topic                 describe.Topic
		file, options, text   string
		key, value, mentioned string
		ms                    int64
	}{
		{timed, "x.csv", "", "ID,At\n007,1970-01-01 00:00:05\n", "7", `{"id":7,"at":"1970-01-01T00:00:05Z"}`, "", 5000},
		{timed, "x.jsonl", "", `{"ID":7.0,"at":5000}`, "7", `{"id":7,"at":"1970-01-01T00:00:05Z"}`, "", 5000},
		{timed, "x.jsonl", "?key=k", `{"id":7,"at":5000,"k":"a"}`, "a", `{"id":7,"at":"1970-01-01T00:00:05Z","k":"a"}`, "", 5000},
		{timed, "x.jsonl", "", `{"id":7,"at":"soon"}`, "7", `{"id":7,"at":"soon"}`, "loaded unchanged", 0},
		{timed, "x.csv", "", "id,at\nNA,2026-01-01\n", "", "", "line 2: column id is in the primary key", 0},
		{timed, "x.csv", "", "id,at\n1,\n", "", "", "line 2: column at is the event time", 0},
		{
			composite, "x.csv", "?zone=Asia/Tokyo", "n,name,day\n1.50,\"<\"\"\x01\",2026-03-01\n", `["<\"\u0001",1.5,"2026-03-01"]`,
			`{"n":1.50,"name":"<\"\u0001","day":"2026-03-01T00:00:00Z"}`, "", 0,
		},
		{keyless, "x.csv", "", "name,doc\nNA,[1]\n", "", `{"name":null,"doc":[1]}`, "text column name on line 2", 0},
		{keyless, "x.csv", "", "name,doc\n,1\n", "", `{"name":null,"doc":1}`, "", 0},
		{keyless, "x.csv", `?none=\N`, "name,doc\nNA,\\N\n", "", `{"name":"NA","doc":null}`, "", 0},
		{keyless, "x.csv", "", "name,doc\na,b\n", "", "", "column doc: \"b\" is not valid JSON", 0},
	} {
		records, notices, err := loadRecords(t, c.topic, writeTempFile(t, c.file, c.text)+c.options)
		if c.value == "" {
			require.ErrorContains(t, err, c.mentioned)
			continue
		}
		require.NoError(t, err, c.text)
		require.Equal(t, c.key, string(records[0].Key))
		require.JSONEq(t, c.value, string(records[0].Value))
		require.Contains(t, notices, c.mentioned)
		if c.ms == 0 {
			require.WithinRange(t, records[0].Timestamp, began, time.Now(), "the time of the load")
		} else {
			require.Equal(t, c.ms, records[0].Timestamp.UnixMilli())
		}
	}
}
