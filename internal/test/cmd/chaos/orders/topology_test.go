//weir:integration
package orders

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/weirstream/weir/internal/runtime/hooks"
	"github.com/weirstream/weir/internal/test/cmd/chaos/jobtest"
	"github.com/weirstream/weir/internal/test/kit/tier"
)

func TestMain(m *testing.M) {
	tier.IntegrationPackage()
	m.Run()
}

func TestTopologyAgreesWithOracle(t *testing.T) {
	d, o := jobtest.Play(t, Job, 5000)
	checks := o.Checks(t.Errorf)
	jobtest.Judge(t, checks, d, balances)
	jobtest.Judge(t, checks, d, revenue)
	jobtest.Judge(t, checks, d, counts)
}

func TestBothRepartitionsCombine(t *testing.T) {
	plan, err := hooks.PlanOf(topology(), "")
	require.NoError(t, err)
	require.Len(t, plan.Subs[0].Repartitions, 2)
	for _, sink := range plan.Subs[0].Repartitions {
		require.NotNil(t, sink.Combined, sink.NotCombined)
	}
}
