//go:build unix

package upgrade

import (
	"encoding/json"
	"fmt"
	"net/http"

	"github.com/stretchr/testify/require"

	"github.com/weirstream/weir/internal/test/kit/streamruntest"
	"github.com/weirstream/weir/internal/test/kit/testcerts"
	"github.com/weirstream/weir/internal/test/suite/upgrade/job"
)

// Windows downstream of a repartition topic close by the watermarks that the writers of both versions report.
func rollWindows(r *rollout) {
	j, sent := job.Jobs[r.job], 0
	r.addrs = newBroker(r.t, j)
	send := func() {
		const part = job.All / 10
		produce(r.t, r.addrs, j.Input(sent, sent+part))
		sent += part
	}
	process := func() {
		send()
		r.running["a"].AwaitCommitted(r.t, r.addrs, job.App, j.Topics[0], int64(sent))
	}
	r.start("a", released, "")
	send()
	r.start("b", released, "")
	process()
	for _, step := range forwardAndBack {
		send()
		r.stop(step.instance)
		r.start(step.instance, step.to, "")
		process()
	}
	r.finish(j)
}

// The instances route queries to each other. The second one is in the first step of turning query security on.
func routeQueries(r *rollout) {
	t, j := r.t, job.Jobs[r.job]
	r.addrs = newBroker(t, j)
	const queried = "0_" // the sub-topology of the store
	produce(t, r.addrs, j.Input(0, job.Half))
	first := r.start("a", released, queried, "-queries", "127.0.0.1:0")
	first.AwaitCommitted(t, r.addrs, job.App, j.Topics[0], job.Half)
	cert := testcerts.NewCA(t, "ca").Issue(t, "payments")
	second := r.start("b", current, queried, "-queries", "127.0.0.1:0", "-queries-tls-cert", cert.CertFile, "-queries-tls-key", cert.KeyFile,
		"-queries-token", "dummy-token-0123456789", "-queries-optional", "both")
	produce(t, r.addrs, j.Input(job.Half, job.All))
	second.AwaitCommitted(t, r.addrs, job.App, j.Topics[0], job.All)

	const accounts = 9 // the last records of the input are the latest payment of each account
	for _, p := range []*streamruntest.Process{first, second} {
		address := p.AwaitOutput(t, &p.Err, ` at=(127\.0\.0\.1:\d+)`)
		for i, record := range j.Input(job.All-accounts, job.All) {
			p.Eventually(t, func() error { return checkLatestPayment(address, record.Key, job.All-accounts+i+1) })
		}
	}
	r.finish(j)
}

// finish replaces the instances by a run that closes all windows, and compares the results with those of an uninterrupted run.
func (r *rollout) finish(j job.Job) {
	r.remove("a")
	r.remove("b")
	_, err := run(r.t, r.addrs, j.Topology(), r.t.TempDir())
	require.NoError(r.t, err)
	require.Equal(r.t, uninterruptedResults(r.t, j), results(r.t, r.addrs))
}

func checkLatestPayment(address string, account []byte, cents int) error {
	resp, err := http.Get(fmt.Sprintf("http://%s/stores/latest/row?key=%s", address, account))
	if err != nil {
		return err
	}
	defer resp.Body.Close()
	var row struct{ Value struct{ Cents int } }
	if err := json.NewDecoder(resp.Body).Decode(&row); err != nil || row.Value.Cents == cents {
		return err
	}
	return fmt.Errorf("%s: account %s has %d cents (%s), want %d", address, account, row.Value.Cents, resp.Status, cents)
}
