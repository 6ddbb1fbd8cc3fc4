package flow

import (
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"
)

func headers(text string) (list []kgo.RecordHeader) {
	for part := range strings.FieldsSeq(text) {
		key, value, _ := strings.Cut(part, ":")
		key = map[string]string{"id": CorrelationHeader, "span": TraceHeader, "link": LinkHeader}[key] + strings.Trim(key, "idspanlk")
		list = append(list, kgo.RecordHeader{Key: key, Value: []byte(value)})
	}
	return list
}

func TestLinked(t *testing.T) {
	for _, c := range []struct{ row, record, want string }{
		{"", "", ""},
		{"x:1", "x:2", "x:2"},
		{"id:1 x:1", "x:2", "id:1 x:2"},
		{"id:1", "id:2", "id:1 id:2"},
		{"id:1 id:2", "id:2", "id:1 id:2"},
		{"id:1 id:2", "id:1", "id:2 id:1"},
		{"span:a id:1", "span:b id:1", "link:a span:b id:1"},
		{"link:a span:b", "span:c", "link:a link:b span:c"},
		{"link:a span:b", "span:a", "link:b span:a"},
	} {
		require.Equal(t, headers(c.want), Linked(headers(c.row), headers(c.record)), "%+v", c)
	}
	var row []kgo.RecordHeader
	for i := range 100 {
		row = Linked(row, headers(fmt.Sprintf("id:%d span:s%d", i, i)))
	}
	require.Len(t, row, 2*MaxLinks, "bounded")
	require.Equal(t, "84", string(row[0].Value), "the last ones are kept")
}

func TestLinkedOfPlainRecordsAllocatesNothing(t *testing.T) {
	row, record := headers("x:1 y:2"), headers("x:3")
	require.Zero(t, testing.AllocsPerRun(100, func() { row = Linked(row, record) }))
}
