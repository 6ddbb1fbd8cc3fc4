package monitor_test

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/internal/test/kit/kafkatest"
	"github.com/weirstream/weir/internal/test/kit/testcerts"
	"github.com/weirstream/weir/stream"
)

func TestConsoleFollowsSecuredInstancesOnKafka(t *testing.T) {
	const token, wrongToken, serverName = "right-token-0123456789", "wrong-token-0123456789", "shop"
	chromium := requireChromium(t)
	t.Parallel()
	w := newWorld(t, kafkatest.Shared(t).Addrs(), "totals")
	ca := testcerts.NewCA(t, "ca")
	startSecured := func(instance string) (stop func()) {
		cert := ca.Issue(t, serverName)
		return w.start(instance, func(c *stream.Config) {
			c.QueriesSecurity = stream.QuerySecurity{
				CertFile: cert.CertFile, KeyFile: cert.KeyFile, CAFile: ca.CertFile, ServerName: serverName, Tokens: []string{token},
			}
		})
	}
	useToken := func(token string) {
		file := filepath.Join(t.TempDir(), "token")
		require.NoError(t, os.WriteFile(file, []byte(token), 0o600))
		w.flags = []string{"--queries-token-file", file, "--queries-tls-ca", ca.CertFile, "--queries-tls-name", serverName}
	}
	w.byName = true // so that the topology and the task of a key also come from the secured ports
	useToken(token)
	stopFirst := startSecured("first")
	w.awaitMeasuring(1)
	totals := w.payOneMerchantPerTask()
	p := openPage(t, chromium, w.serveConsole().String())
	p.awaitHealthyOn("first")
	p.await(textOf("main"), `^Healthy\.`)

	startSecured("second")
	p.awaitHealthyOn("first", "second")
	p.await(storeOwners, `first.*second|second.*first`)
	p.awaitTotals(totals)

	stopFirst()
	p.awaitHealthyOn("second")
	p.await(textOf("#stats"), `6 / 6\s+running on 1 instance`)
	p.awaitTotals(totals)

	useToken(wrongToken)
	for _, w.byName = range []bool{true, false} {
		p.open(w.serveConsole().String())
		p.await(textOf("#notices"), `the bearer token is not valid; do one of these: set WEIR_QUERIES_TOKEN; pass --queries-token-file;`)
		p.await(textOf("#keys"), `This needs access to the query ports`)
		p.awaitLookup("merchant0", "#rows", `the bearer token is not valid`)
		require.NotContains(t, p.run(textOf("body")), wrongToken)
	}
}

// storeOwners is an expression for the instances of the tasks that have the store. The page omits that column for a single instance.
const storeOwners = `[...document.querySelectorAll('#tasks tbody tr')].filter(row => row.cells[0].innerText.startsWith('1_')).
	map(row => row.cells[1].innerText).join()`

// payOneMerchantPerTask returns the totals of one merchant for each partition of the store, so that every owner of a task has a key.
func (w *world) payOneMerchantPerTask() map[string]int64 {
	totals, byKey := map[string]int64{}, kgo.StickyKeyPartitioner(nil).ForTopic("")
	for i := 0; len(totals) < partitions; i++ {
		if merchant := fmt.Sprint("merchant", i); byKey.Partition(&kgo.Record{Key: []byte(merchant)}, partitions) == len(totals) {
			totals[merchant] = int64(700 + i)
			w.send(w.payment(0, merchant, totals[merchant], 0))
		}
	}
	w.awaitCommitted()
	for partition, end := range w.endOffsets(w.app + "-totals-changelog") {
		require.Positive(w.t, end, "partition %d has no key", partition)
	}
	return totals
}

// awaitHealthyOn waits until the verdict is the only notice, and exactly the given instances are listed, each with the uptime that only its
// query port reports.
func (p *page) awaitHealthyOn(instances ...string) {
	p.t.Helper()
	const rows = `[...document.querySelectorAll('#instances tbody tr')].
		map(row => '|' + row.cells[0].innerText + ' ' + row.cells[1].innerText)`
	pattern := `^ok\|Healthy\.All tasks are assigned[^|]*`
	for _, instance := range instances {
		pattern += `\|` + instance + ` \d[^|]*`
	}
	p.await(status+" + "+rows+".join('')", pattern+`$`)
}

func (p *page) awaitTotals(totals map[string]int64) {
	p.t.Helper()
	for merchant, total := range totals {
		p.awaitLookup(merchant, "#rows", fmt.Sprintf(`%s\s+%d\s*$`, merchant, total))
		p.awaitLookup(merchant, "#key-why", fmt.Sprintf(`%s has the value %d\b`, merchant, total))
	}
}

// awaitLookup repeats a lookup until an element matches a pattern, because a query can fail while a task moves.
func (p *page) awaitLookup(key, selector, pattern string) {
	p.t.Helper()
	kafkatest.Eventually(p.t, timeout, func() error {
		p.fill("key", key)
		p.click("#lookup button")
		if text := p.await(textOf(selector), `^[^L]`); !regexp.MustCompile(pattern).MatchString(text) { // neither empty nor "Loading…"
			return fmt.Errorf("%s has the text %q, which does not match %s", selector, text, pattern)
		}
		return nil
	})
}
