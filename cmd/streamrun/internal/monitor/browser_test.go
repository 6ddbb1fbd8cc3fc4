package monitor_test

import (
	"bufio"
	"context"
	"encoding/json"
	"fmt"
	"os"
	"regexp"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/weirstream/weir/internal/test/kit/apptest"
	"github.com/weirstream/weir/internal/test/kit/kafkatest"
)

// A page is a tab of Chromium that a test controls through the DevTools protocol.
type page struct {
	t         *testing.T
	requests  *os.File
	responses *os.File
	reader    *bufio.Reader
	lastID    int
	session   string
}

// openPage starts a browser that runs until the test ends. The test fails if a script throws or violates the Content-Security-Policy.
func openPage(t *testing.T, chromium, address string) *page {
	theirRequests, requests, err := os.Pipe()
	require.NoError(t, err)
	responses, theirResponses, err := os.Pipe()
	require.NoError(t, err)
	ctx, kill := context.WithCancel(context.Background())
	var log apptest.Log
	cmd := chromiumCommand(ctx, chromium, t.TempDir(), "--remote-debugging-pipe")
	cmd.ExtraFiles, cmd.Stderr = []*os.File{theirRequests, theirResponses}, &log
	t.Cleanup(kill)
	require.NoError(t, cmd.Start())
	_, _ = theirRequests.Close(), theirResponses.Close()
	t.Cleanup(func() {
		defer time.AfterFunc(timeout, kill).Stop()
		_, _ = requests.WriteString(`{"id": 0, "method": "Browser.close"}` + "\x00")
		_ = cmd.Wait() // it also waits for the child processes, which share the log and write to the profile
		_, _ = requests.Close(), responses.Close()
		require.NotRegexp(t, `CONSOLE.*(Uncaught|Content.Security.Policy)`, log.String())
	})

	p := &page{t: t, requests: requests, responses: responses, reader: bufio.NewReader(responses)}
	var ids struct{ TargetID, SessionID string }
	require.NoError(t, p.call("Target.createTarget", map[string]any{"url": "about:blank"}, &ids))
	require.NoError(t, p.call("Target.attachToTarget", map[string]any{"targetId": ids.TargetID, "flatten": true}, &ids))
	p.session = ids.SessionID
	p.open(address)
	return p
}

// call sends a command, and decodes its result.
func (p *page) call(method string, parameters map[string]any, result any) error {
	p.lastID++
	request := map[string]any{"id": p.lastID, "method": method, "params": parameters}
	if p.session != "" {
		request["sessionId"] = p.session
	}
	text, err := json.Marshal(request)
	require.NoError(p.t, err)
	_, err = p.requests.Write(append(text, 0))
	require.NoError(p.t, err)
	require.NoError(p.t, p.responses.SetReadDeadline(time.Now().Add(timeout)))
	for {
		text, err := p.reader.ReadBytes(0)
		require.NoError(p.t, err)
		var response struct {
			ID            int
			Result, Error json.RawMessage
		}
		require.NoError(p.t, json.Unmarshal(text[:len(text)-1], &response))
		switch {
		case response.ID != p.lastID: // an event
		case response.Error != nil:
			return fmt.Errorf("%s: %s", method, response.Error)
		default:
			return json.Unmarshal(response.Result, result)
		}
	}
}

// open loads the console, and waits until it has set up the page.
func (p *page) open(address string) {
	p.t.Helper()
	p.run(`window.isPrevious = true`)
	require.NoError(p.t, p.call("Page.navigate", map[string]any{"url": address}, new(any)))
	p.await(`!window.isPrevious && document.title.endsWith('· Weir')`, `^true$`)
}

func (p *page) evaluate(expression string) (string, error) {
	var r struct {
		Result           struct{ Value any }
		ExceptionDetails json.RawMessage
	}
	err := p.call("Runtime.evaluate", map[string]any{"expression": expression, "returnByValue": true}, &r)
	if err == nil && r.ExceptionDetails != nil {
		err = fmt.Errorf("%s: %s", expression, r.ExceptionDetails)
	}
	return fmt.Sprint(r.Result.Value), err
}

// run returns the value of a script as text.
func (p *page) run(script string) string {
	p.t.Helper()
	value, err := p.evaluate(script)
	require.NoError(p.t, err)
	return value
}

// await waits until the value of an expression matches a pattern, and returns it.
func (p *page) await(expression, pattern string) (value string) {
	p.t.Helper()
	kafkatest.Eventually(p.t, timeout, func() (err error) {
		if value, err = p.evaluate(expression); err == nil && !regexp.MustCompile(pattern).MatchString(value) {
			return fmt.Errorf("%s is %q, which does not match %s", expression, value, pattern)
		}
		return err
	})
	return value
}

// element returns an expression for the first element that matches a selector.
func element(selector string) string { return fmt.Sprintf("document.querySelector(%q)", selector) }

// textOf returns an expression for the visible text of an element.
func textOf(selector string) string { return element(selector) + ".innerText" }

// fill sets a field of the lookup form as a user would.
func (p *page) fill(name, value string) {
	p.t.Helper()
	p.run(fmt.Sprintf(`{const field = %s; field.value = %q; field.dispatchEvent(new Event('change'))}`,
		element("#lookup [name="+name+"]"), value))
}

func (p *page) click(selector string) {
	p.t.Helper()
	p.run(element(selector) + ".click()")
}
