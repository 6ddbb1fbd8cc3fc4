package main

import (
	"encoding/json"
	"os"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/weirstream/weir/internal/job/describe"
)

// The file is the description of a job that was built before sagas were declared.
func TestUndeclaredSagaIsRecognizedAndItsReplayRefused(t *testing.T) {
	text, err := os.ReadFile("testdata/undeclared_saga.json")
	require.NoError(t, err)
	var top describe.Topology
	require.NoError(t, json.Unmarshal(text, &top))
	require.Equal(t, []describe.Saga{{Name: "booking", Replies: "replies", Inferred: true}}, top.Sagas())
	require.NoError(t, checkSagaReplay(&top, false))
	require.ErrorContains(t, checkSagaReplay(&top, true), "skips reply topic replies, so sagas of booking that were canceled")

	for i, o := range top.Subs[0].Operators {
		if o.Name == "booking" {
			top.Subs[0].Operators[i].Saga = &describe.Saga{Replies: "replies"}
		}
	}
	require.Equal(t, []describe.Saga{{Name: "booking", Replies: "replies"}}, top.Sagas())
	require.NoError(t, checkSagaReplay(&top, true))
}
