package graph_test

import (
	"encoding/json"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/weirstream/weir/internal/dataflow/flow"
	"github.com/weirstream/weir/internal/dataflow/graph"
	"github.com/weirstream/weir/internal/test/kit/fuzztest"
)

// Whatever its route header declares, a redriven record can enter the topology.
func FuzzRedriveRoute(f *testing.F) {
	source := &graph.Node{Kind: graph.Source, Op: graph.OpSource, Topic: "in"}
	mapper := &graph.Node{ID: 1, Kind: graph.Stateless, Op: graph.OpMap, Name: "map-1", Parents: []*graph.Node{source}}
	sink := &graph.Node{ID: 2, Kind: graph.Sink, Op: graph.OpSink, Parents: []*graph.Node{mapper}}
	plan := &graph.Plan{App: "app", Nodes: []*graph.Node{source, mapper, sink}}
	fuzztest.Decoder(f, func(t *testing.T, data []byte) {
		var site flow.FailureSite
		if json.Unmarshal(data, &site) == nil {
			require.True(t, plan.RouteTo("in", site, nil).Path[source.ID])
		}
	}, []byte(plan.FailureSite("in", mapper.ID).Encode()), []byte(`{"op":"map","feeds":["sink"],"count":1,"index":99,"forks":-1}`))
}
