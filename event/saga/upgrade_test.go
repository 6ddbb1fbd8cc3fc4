package saga

import (
	"testing"

	"github.com/stretchr/testify/assert"
)

// A saga that a release has left stuck is recognized by this reason, and would otherwise ignore an operator's retry.
func TestReasonOfLateStepKeepsItsStoredText(t *testing.T) {
	late := transition{plan: &plan{}, progress: progress{Step: "insure"}}
	assert.Equal(t, "step insure has not run, but precedes the pivot, which the saga has passed; retry to run it, or skip it",
		late.describeLateStep())
}
