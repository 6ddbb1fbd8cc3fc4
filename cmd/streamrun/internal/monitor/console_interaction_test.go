package monitor_test

import (
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"regexp"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/cmd/streamrun/internal/explain"
	"github.com/weirstream/weir/internal/dataflow/flow"
	"github.com/weirstream/weir/internal/test/kit/kafkatest"
	"github.com/weirstream/weir/stream"
)

// A gate is a proxy that can behave like a process that is suspended or gone.
type gate struct {
	*httptest.Server
	resumed atomic.Pointer[chan struct{}] // not nil while it is suspended
	isGone  atomic.Bool
}

func newGate(t *testing.T, target string) *gate {
	g := &gate{}
	proxy := httputil.NewSingleHostReverseProxy(&url.URL{Scheme: "http", Host: target})
	proxy.ErrorHandler = func(http.ResponseWriter, *http.Request, error) { panic(http.ErrAbortHandler) }
	g.Server = httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if resumed := g.resumed.Load(); resumed != nil {
			select {
			case <-*resumed:
			case <-t.Context().Done():
			}
		}
		if g.isGone.Load() {
			panic(http.ErrAbortHandler)
		}
		proxy.ServeHTTP(w, r)
	}))
	t.Cleanup(g.Close)
	return g
}

func (g *gate) suspend() (resume func()) {
	resumed := make(chan struct{})
	g.resumed.Store(&resumed)
	return func() { close(resumed) }
}

// status is an expression for the tone of the header, followed by all notices on the page.
const status = `[document.querySelector('#connection').className,
	...[...document.querySelectorAll('.notice')].map(n => n.innerText)].join('|')`

func TestConsoleReportsOutagesWithOneNotice(t *testing.T) {
	chromium := requireChromium(t)
	t.Parallel()
	w := newWorld(t, kafkatest.Fake(t).ListenAddrs(), "hourly")
	queries := kafkatest.ReservedAddress(t)
	withPort := func(c *stream.Config) { c.Queries = queries }
	stop := w.start("only", withPort)
	job := newGate(t, queries)
	streamrun := newGate(t, w.serveConsole("--at", job.Listener.Addr().String()).Host)
	p := openPage(t, chromium, streamrun.URL)
	const healthy = `^ok\|Healthy\.All tasks are assigned[^|]*$`
	const unanswered = `^problem\|The job does not answer\.It may be restarting, suspended or unreachable\.\s+Details$`
	p.await(status, healthy)

	resume := job.suspend()
	p.await(status, unanswered)
	require.Contains(t, p.run(textOf("#stats")), "assigned to 1 instance")
	resume()
	p.await(status, healthy)

	resume = streamrun.suspend() // as when streamrun dev runs an example
	p.await(status, `^problem\|The job does not answer\.Its process, the brokers or streamrun may be suspended[^|]*$`)
	resume()
	p.await(status, healthy)

	stop()
	p.await(status, `^problem\|No instance is running\.Start the job with streamrun run\.[^|]*Details$`)
	require.NotContains(t, p.run(textOf("main")), "--queries")
	w.start("only", withPort)
	p.await(status, healthy)

	p.run(`{
		const send = fetch;
		window.failed = [];
		window.fetch = (...request) => send(...request).catch(error => { failed.push(request[0]); throw error; });
	}`)
	streamrun.isGone.Store(true)
	p.await(`failed.join()`, `api/deployment`)
	p.await(status, `^problem\|Cannot update\.streamrun is not responding[^|]*$`)
	streamrun.isGone.Store(false)
	p.await(status, healthy)
}

func TestConsoleKeepsSelectionAndTheme(t *testing.T) {
	chromium := requireChromium(t)
	t.Parallel()
	w := newWorld(t, kafkatest.Fake(t).ListenAddrs(), "hourly")
	address := w.serveConsole()
	p := openPage(t, chromium, address.String())
	lag := textOf(`#stats [data-field="top.lag"]`)
	p.await(lag, `^0$`)
	p.run(`getSelection().selectAllChildren(` + element("#stats h2") + `)`)
	selected := p.run(`getSelection().toString()`)
	require.NotEmpty(t, selected)
	w.send(w.payment(0, "ann", 1, 0))
	p.await(lag, `^1$`)
	require.Equal(t, selected, p.run(`getSelection().toString()`))

	const theme = `document.documentElement.dataset.theme`
	p.click("#theme")
	chosen := p.await(theme, `^(light|dark)$`)
	p.open(newGate(t, address.Host).URL) // another port, as in the next run of the console
	require.Equal(t, chosen, p.run(theme))
}

func TestConsoleLookupForm(t *testing.T) {
	chromium := requireChromium(t)
	t.Parallel()
	w := newWorld(t, kafkatest.Fake(t).ListenAddrs(), "many-stores")
	w.send(w.payment(0, "ann", 7, time.Hour))
	w.start("only", nil)
	w.awaitWhy("current", "totals", "ann")
	w.awaitCommitted()
	p := openPage(t, chromium, w.serveConsole().String())
	options := func(name string) string {
		return p.run(`[...` + element("#lookup [name="+name+"]") + `.options].map(o => o.value).sort().join()`)
	}
	require.Equal(t, "hourly,last-payments,totals", options("store"), "a sliding window cannot be queried")
	lookUp := func(id, pattern string) string {
		t.Helper()
		kafkatest.Eventually(t, timeout, func() error { // a query can time out on a loaded machine
			p.click("#lookup button")
			if text := p.await(textOf(id), `^[^L]`); !regexp.MustCompile(pattern).MatchString(text) {
				return fmt.Errorf("%s has the text %q", id, text)
			}
			return nil
		})
		return p.run(textOf(id))
	}

	p.fill("store", "totals")
	p.fill("key", "ann")
	lookUp("#key-why", `ann has the value 7`)
	p.fill("store", "hourly")
	require.Regexp(t, `^Read committed state`, p.run(textOf("#rows")))
	require.Empty(t, p.run(textOf("#key-why")))

	lookUp("#rows", `ann\s.*\s7`)
	p.fill("time", p.run(textOf(`#rows [data-field="rows.0.start"]`)))
	lookUp("#key-why", `is open, with the value 7`)
	p.click(`button.node[data-name="last-payments"]`)
	require.Empty(t, p.run(textOf("#key-why")))
	require.Equal(t, "cents", options("kept"))
	lookUp("#rows", `7`)
}

func TestConsoleShowsNewestDeadLettersWithWholeCause(t *testing.T) {
	chromium := requireChromium(t)
	t.Parallel()
	w := newWorld(t, kafkatest.Fake(t).ListenAddrs(), "hourly")
	cause := strings.Repeat("a long cause ", 100) + "\nand its remedy " + markup
	var letters []*kgo.Record
	for i := range 250 {
		letters = append(letters, &kgo.Record{Topic: w.app + "-dead", Key: fmt.Append(nil, i), Headers: []kgo.RecordHeader{
			{Key: flow.HeaderError, Value: []byte(cause)}, {Key: flow.HeaderFirstSeen, Value: []byte("1700000000000")},
		}})
	}
	w.send(letters...)
	p := openPage(t, chromium, w.serveConsole().String())
	ids := regexp.MustCompile(`ID 0\D(\d+)`).FindAllStringSubmatch(p.await(textOf("#letters"), `The newest 20`), -1)
	require.Len(t, ids, 20)
	require.Equal(t, []string{"249", "230"}, []string{ids[0][1], ids[19][1]})
	shown := element("#letters p.text")
	require.Equal(t, cause, p.run(shown+".innerText"))
	require.Equal(t, "true", p.run(shown+".scrollWidth <= "+shown+".clientWidth"))
}

// The late records arrive before the console opens, and then their tasks reopen.
func TestConsoleCountsLateRecordsOfReopenedTasks(t *testing.T) {
	chromium := requireChromium(t)
	t.Parallel()
	w := newWorld(t, kafkatest.Fake(t).ListenAddrs(), "hourly")
	var records []*kgo.Record
	for partition := range partitions {
		records = append(records, w.payment(partition, "ann", 1, 3*time.Hour))
	}
	for i := range 30 { // some for each task
		records = append(records, w.payment(0, fmt.Sprint("shop", i), 1, 0))
	}
	w.send(records...)
	w.start("a", nil)
	w.awaitCommitted()
	stop := w.start("b", nil)
	w.awaitTop(func(s explain.Summary) bool {
		hasMoved := func(t explain.TaskSummary) bool { return t.Instance == "b" && strings.HasPrefix(t.Task, "1_") }
		return s.Running == 2*partitions && slices.ContainsFunc(s.Tasks, hasMoved)
	})
	stop()
	w.awaitMeasuring(1)
	p := openPage(t, chromium, w.serveConsole().String())
	p.await(textOf("#late"), `^30 late for hourly: dead letters in `+w.app+`-dead`)
	p.await(textOf("#stats"), `(?i)Late records\s+30\s`)
}

func TestConsoleShowsColumnsOfViewAsText(t *testing.T) {
	chromium := requireChromium(t)
	t.Parallel()
	rows, err := json.Marshal(map[string]any{
		"columns": []string{">" + markup, "total"}, "rows": []any{map[string]any{"key": "ann", "cells": []any{markup, nil}}}, "note": markup,
	})
	require.NoError(t, err)
	address := newWorld(t, kafkatest.Fake(t).ListenAddrs(), "hourly").serveConsole()
	p := openPage(t, chromium, freeze(t, address, http.StatusOK, map[string][]byte{"/api/rows": rows})+"/?store=hourly")
	shown := p.await(`[...document.querySelectorAll('#rows :is(th, td, .more)')].map(cell => cell.textContent).join('|')`, `Key`)
	require.Equal(t, strings.Join([]string{"Key", ">" + markup, "total", "ann", markup, "NULL", markup}, "|"), shown)
}
