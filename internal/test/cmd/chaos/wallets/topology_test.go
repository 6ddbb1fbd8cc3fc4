//weir:integration
package wallets

import (
	"bytes"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/internal/test/cmd/chaos/job"
	"github.com/weirstream/weir/internal/test/cmd/chaos/jobtest"
	"github.com/weirstream/weir/internal/test/kit/tier"
)

func TestMain(m *testing.M) {
	tier.IntegrationPackage()
	m.Run()
}

func TestTopologyAgreesWithOracle(t *testing.T) {
	d, o := jobtest.Play(t, Job, 2_500)
	checks := o.Checks(t.Errorf)
	jobtest.Judge(t, checks, d, wallets)
	jobtest.Judge(t, checks, d, days)

	t.Run("wallet check detects mutations", func(t *testing.T) {
		d, o := jobtest.Play(t, Job, 2_500)
		written := jobtest.Written{}
		for _, r := range d.Received(wallets) {
			jobtest.Put(t, written, wallets.Name, wallets.Key, r.Key, wallets.Value, r.Value, 0, 0)
		}
		jobtest.Mutations(t, func() job.Oracle { return o }, written, jobtest.Case{Topic: wallets.Name, Updates: true,
			Change: func(r *kgo.Record) { r.Value = bytes.Replace(r.Value, []byte(`"EUR":`), []byte(`"EUR":1`), 1) }})
	})
	t.Run("day check detects a leftover balance", func(t *testing.T) {
		d, o := jobtest.Play(t, Job, 2_500)
		differences := 0
		checks := o.Checks(func(string, ...any) { differences++ })
		require.NoError(t, checks[days.Name].Add(&kgo.Record{Key: []byte("2020-01-01"), Value: []byte(`{"EUR":1}`)}))
		jobtest.Judge(t, checks, d, days)
		require.Equal(t, 1, differences)
	})
}
