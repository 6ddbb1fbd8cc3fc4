package stream

import (
	"bytes"
	"encoding/json"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/weirstream/weir/internal/job/describe"
	"github.com/weirstream/weir/serde"
)

func TestDescribeIncludesSourceTypes(t *testing.T) {
	type order struct {
		Code  string `json:"code"`
		Units int    `json:"units"`
	}
	orders := NewTopic("orders", serde.String, serde.JSON[order]())
	orders.Partitioner = CRC32
	top := New("shop")
	top.Stream(orders).To(NewTopic("copies", serde.String, serde.JSON[order]()))
	var out bytes.Buffer
	require.NoError(t, describeJob(&out, top, &Config{}, nil, false))
	var job describe.Job
	require.NoError(t, json.Unmarshal(out.Bytes(), &job))
	from, _ := job.Topology.Topic("orders")
	require.Equal(t, &describe.InputFormat{Partitioner: "crc32", Value: &describe.Shape{Kind: describe.Object, Fields: []describe.Field{
		{Name: "code", Shape: &describe.Shape{Kind: describe.Text}}, {Name: "units", Shape: &describe.Shape{Kind: describe.Integer}},
	}}}, from.Takes)
	to, _ := job.Topology.Topic("copies")
	require.Nil(t, to.Takes, "sink topics must have no input description")
}
