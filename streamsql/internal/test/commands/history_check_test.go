package commands

import (
	"errors"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"syscall"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/internal/test/kit/kafkatest"
	"github.com/weirstream/weir/internal/test/kit/streamruntest"
)

var (
	instancePID       = regexp.MustCompile(`pid=(\d+)`)
	checkedCatalog    = regexp.MustCompile(`msg="checked the catalog".* xmin=(\d+)`)
	obsoleteCall      = regexp.MustCompile(`(CALL \w+\(.*?\)):.* remove the call`)
	printedStatements = regexp.MustCompile(`run:? ((?:ALTER|CREATE) .*;)`)
)

// check requires that every sink equals its query at a moment when the job is ready and has no lag. It does not wait for equal rows.
func (h *history) check() {
	for view, query := range h.views() {
		if h.isEmptied && view.name == "regions" { // nothing shows when the job has looked for that, which it does every 10 s
			h.awaitWithRemedies(func() error { return h.compare("TABLE regions", query) })
			h.isEmptied = false
		}
	}
	for {
		isChecked, isRead := h.catalogCheck(), h.logPosition()
		h.awaitWithRemedies(isChecked)
		h.awaitWithRemedies(isRead)
		h.awaitRemedies()
		remedies := h.remedies
		h.awaitWithRemedies(h.mark())
		var differences []error
		for view, query := range h.views() {
			for _, sink := range h.sinks(view) {
				differences = append(differences, h.compare(sink, query))
			}
		}
		if text, _ := h.readiness(); strings.HasPrefix(text, "ready") && h.remedies == remedies {
			require.NoError(h.t, errors.Join(differences...), h.text)
			return
		}
	}
}

// catalogCheck returns a function that fails until the job has checked the catalog as it is now. The log has no record of a migration,
// so a job that has yet to do so has lag. The capture and the checks of the file each read the catalog by themselves.
func (h *history) catalogCheck() func() error {
	xid, err := strconv.Atoi(h.exec("SELECT pg_current_xact_id()"))
	require.NoError(h.t, err)
	isWatched := fmt.Sprintf(`SELECT count(*) FROM pg_stat_activity WHERE query ~ '^\s*WITH RECURSIVE family' AND query_start > '%s'`,
		h.exec("SELECT to_json(now()) #>> '{}'"))
	return func() error {
		checks := checkedCatalog.FindAllStringSubmatch(h.job.Err.String(), -1)
		if !slices.ContainsFunc(checks, func(match []string) bool { xmin, _ := strconv.Atoi(match[1]); return xmin > xid }) ||
			h.exec(isWatched) == "0" {
			return errors.New("the catalog has not been checked")
		}
		return nil
	}
}

// logPosition returns a function that fails until the captured topics have all that is in the database's log now.
func (h *history) logPosition() func() error {
	query := fmt.Sprintf("SELECT confirmed_flush_lsn >= '%s' FROM pg_replication_slots", h.exec("SELECT pg_current_wal_flush_lsn()"))
	return func() error {
		if h.exec(query) != "t" {
			return errors.New("the log has not been read")
		}
		return nil
	}
}

// mark inserts a customer and an order that add a row to every view, and change no other row. It returns a function that fails until
// every sink has its new row, and so everything that the captured topics have now.
func (h *history) mark() func() error {
	h.serial++
	before := map[string]string{}
	for view, query := range h.views() {
		before[view.name] = h.exec(fmt.Sprintf("SELECT quote_literal(coalesce(array_agg(r::text), '{}')) FROM (%s) r", query))
	}
	h.step(fmt.Sprintf(`INSERT INTO customers (id, region, tier) VALUES (%d, 'm%[1]d', %[1]d);
		INSERT INTO orders (id, customer, cents, placed) VALUES (%[1]d, %[1]d, 900, timestamptz '2026-03-01 12:00Z' + %[1]d * INTERVAL '1 day')`,
		100+h.serial))
	return func() error {
		for view, query := range h.views() {
			isNew := "SELECT * FROM (%s) r WHERE r::text <> ALL (%s::text[]) AND r::text IN (SELECT q::text FROM (%s) q)"
			want := fmt.Sprintf(isNew, query, before[view.name], query)
			for _, sink := range h.sinks(view) {
				if err := h.compare(fmt.Sprintf(isNew, sink, before[view.name], query), want); err != nil {
					return err
				}
			}
		}
		return nil
	}
}

// sinks returns queries for the rows that a view's sinks have.
func (h *history) sinks(view historyView) []string {
	queries := []string{"TABLE " + view.name}
	if !view.hasTopic {
		return queries
	}
	rows := map[string]string{}
	for _, r := range slices.Concat(kafkatest.ReadAll(h.t, h.brokers, h.app+"-"+view.name, kgo.ReadCommitted())...) {
		if rows[string(r.Key)] = string(r.Value); r.Value == nil {
			delete(rows, string(r.Key))
		}
	}
	return append(queries, fmt.Sprintf("SELECT * FROM json_populate_recordset(NULL::%s, '[%s]')",
		view.name, strings.Join(slices.Collect(maps.Values(rows)), ",")))
}

// awaitRemedies waits until the job is ready.
func (h *history) awaitRemedies() {
	h.t.Helper()
	h.awaitWithRemedies(func() error {
		text, err := h.readiness()
		if err == nil && !strings.HasPrefix(text, "ready") {
			return errors.New(text)
		}
		return err
	})
}

// awaitWithRemedies waits for a condition. Meanwhile, it does what the job advises in /readyz, or when it refuses to start.
func (h *history) awaitWithRemedies(condition func() error) {
	h.t.Helper()
	kafkatest.Eventually(h.t, streamruntest.Timeout, func() error {
		if !h.job.Alive() {
			refusal := h.job.Err.String()
			require.True(h.t, h.runStatements(refusal), "the job has exited without a remedy")
			h.launchJob()
		}
		text, _ := h.readiness()
		switch {
		case text == h.answered:
		case h.runStatements(text):
			h.answered = text
		case h.editCalls(text):
			h.release()
		}
		if err := condition(); err != nil {
			return fmt.Errorf("%w; /readyz returns: %s", err, text)
		}
		return nil
	})
}

// runStatements runs the last statements that a text advises, and reports whether there are any. They can fail if a later migration
// has outdated the advice. The job then has to give new advice, or it does not become ready.
func (h *history) runStatements(advice string) bool {
	matches := printedStatements.FindAllStringSubmatch(strings.NewReplacer(`\"`, `"`, `\n`, "\n").Replace(advice), -1)
	if matches != nil {
		statements := matches[len(matches)-1][1]
		h.remedies++
		_, err := h.try(statements)
		h.t.Logf("remedy: %s (error: %v)", statements, err)
	}
	return matches != nil
}

// editCalls removes or adds the calls that a text advises, and reports whether that has changed the file.
func (h *history) editCalls(advice string) bool {
	before := h.calls
	if match := obsoleteCall.FindStringSubmatch(advice); match != nil {
		h.calls = strings.Replace(h.calls, match[1]+";", "", 1)
	}
	for _, call := range printedCall.FindAllString(advice, -1) {
		if !strings.Contains(h.calls, call) {
			h.calls += "\n" + call
		}
	}
	if h.calls != before {
		h.t.Log("remedy:", h.calls)
		h.remedies++
	}
	return h.calls != before
}

// release deploys the file, follows the advice of each refusal, and replaces the job.
func (h *history) release() {
	for attempt := 0; ; attempt++ {
		p := h.launch("deploy", h.file(), h.backups, "--brokers", h.brokers[0])
		if p.Wait(h.t) == nil {
			break
		}
		refusal := p.Out.String() + p.Err.String()
		require.True(h.t, attempt < 5 && (h.editCalls(refusal) || h.runStatements(refusal)), "no remedy lets the deployment pass")
	}
	if h.job.Alive() {
		require.NoError(h.t, h.job.Stop(h.t, syscall.SIGTERM))
	}
	h.launchJob()
}
