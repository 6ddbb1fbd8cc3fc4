package describe_test

import (
	"errors"
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/weirstream/weir/internal/data/remedy"
	"github.com/weirstream/weir/internal/job/describe"
	"github.com/weirstream/weir/internal/sys/errclass"
)

func TestRejectSettingsKeepsRemediesWithTheirProblem(t *testing.T) {
	d := describe.NewDiagnosis("shop")
	d.RejectSettings(errclass.Refused(errors.Join(
		remedy.NewProblem("the table is unused", "join it", "remove it"),
		errors.Join(errors.New("the topic \"a; b\nc\" is invalid"), fmt.Errorf("cannot read %w or %w", errors.New("a"), errors.New("b"))),
	)))
	require.Equal(t, []describe.Finding{
		{Severity: describe.Error, Problem: "the table is unused", Fix: "do one of these:\n  - join it\n  - remove it"},
		{Severity: describe.Error, Problem: "the topic \"a; b\nc\" is invalid", Fix: "correct the setting"},
		{Severity: describe.Error, Problem: "cannot read a or b", Fix: "correct the setting"},
	}, d.Begin(describe.CheckSettings).Findings)
}
