package cdc

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"iter"
	"log/slog"
	"regexp"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/internal/dataflow/flow"
	"github.com/weirstream/weir/internal/runtime/ingest"
	"github.com/weirstream/weir/internal/sys/sleep"
	"github.com/weirstream/weir/internal/test/kit/kafkatest"
	"github.com/weirstream/weir/postgres/internal/pgtest"
	"github.com/weirstream/weir/stream"
)

const deadline = 3 * time.Minute

// pipeline plays the part of Ingest and Kafka, so that a test decides exactly when a source crashes.
type pipeline struct {
	t      *testing.T
	pool   *pgxpool.Pool
	source *source
	topics map[string]string // overrides of the default topic, which is the table's name without "public."
	logs   *bytes.Buffer

	missing    map[string]bool // topics that do not exist
	compacted  map[string]bool
	unreadable error         // the result of reading a topic, unless it is nil
	reading    chan struct{} // unless it is nil, reading a topic waits until it is closed
	topicID    string
	problems   []error // as last reported

	position []byte
	records  []*kgo.Record // committed, and not yet returned by take
	log      []*kgo.Record // all that were committed
	batches  []int         // sizes of the committed batches that had records

	order map[string]map[int32]lsn // by topic
}

var slots atomic.Int64

func newPipeline(t *testing.T, server *pgtest.Server, statements ...string) *pipeline {
	p := &pipeline{t: t, pool: server.Pool(t, statements...), topics: map[string]string{}, logs: new(bytes.Buffer),
		missing: map[string]bool{}, compacted: map[string]bool{}}
	previous := slog.Default()
	slog.SetDefault(slog.New(slog.NewTextHandler(p.logs, nil)))
	t.Cleanup(func() { slog.SetDefault(previous) })
	return p
}

// captureTables returns a pipeline for the publication "pub", which the statements create.
func captureTables(t *testing.T, statements ...string) *pipeline {
	return captureTablesOn(t, pgtest.SharedLogical(t), statements...)
}

func captureTablesOn(t *testing.T, server *pgtest.Server, statements ...string) *pipeline {
	p := newPipeline(t, server, statements...)
	return p.use(Tables(p.pool.Config().ConnString(), fmt.Sprint("slot_", slots.Add(1)), "pub", p.topicOf))
}

func (p *pipeline) topicOf(table string) string {
	if topic, ok := p.topics[table]; ok {
		return topic
	}
	return strings.TrimPrefix(table, "public.")
}

// connectAsReader makes the source connect as a new role, which has only the REPLICATION attribute, and returns its name.
func (p *pipeline) connectAsReader() string {
	role := "reader_" + p.source.slot
	p.exec("CREATE ROLE " + role + " LOGIN REPLICATION")
	p.source.dsn = strings.Replace(p.source.dsn, "user=postgres", "user="+role, 1)
	return role
}

func (p *pipeline) isAtLeast(version int) bool {
	return p.query("SELECT (current_setting('server_version_num')::int >= $1)::text", version)[0] == "true"
}

func (p *pipeline) Report(problems []error) { p.problems = problems }

func (p *pipeline) UnusableTopics(_ context.Context, topics []ingest.Destination) map[string]error {
	unusable := map[string]error{}
	for _, topic := range topics {
		if p.missing[topic.Name] {
			unusable[topic.Name] = errors.New("create the topic")
		} else if topic.Keyless && p.compacted[topic.Name] {
			unusable[topic.Name] = errors.New("set cleanup.policy=delete")
		}
	}
	return unusable
}

func (p *pipeline) Mark(context.Context, string) (ingest.Mark, error) {
	return ingest.Mark{TopicID: p.topicID, Offsets: []int64{int64(len(p.log))}}, nil
}

func (p *pipeline) History(_ context.Context, topic string, mark ingest.Mark) (before, after ingest.Records, _ error) {
	if mark.TopicID != p.topicID {
		return nil, nil, ingest.ErrMarkLost
	}
	failure, reading := p.unreadable, p.reading
	read := func(records []*kgo.Record) ingest.Records {
		return func(ctx context.Context) iter.Seq2[*kgo.Record, error] {
			return func(yield func(*kgo.Record, error) bool) {
				if reading != nil {
					select {
					case <-reading:
					case <-ctx.Done():
					}
				}
				for _, r := range records {
					if r.Topic == topic && !yield(r, failure) {
						return
					}
				}
			}
		}
	}
	return read(p.log[:mark.Offsets[0]]), read(p.log[mark.Offsets[0]:]), nil
}

func (p *pipeline) use(from stream.Source) *pipeline {
	p.source, p.order = from.(*source), map[string]map[int32]lsn{}
	p.source.interval = 50 * time.Millisecond
	p.t.Cleanup(func() { from.Close() })
	return p
}

// successor returns another instance that starts from p's position.
func (p *pipeline) successor() *pipeline {
	next := &pipeline{t: p.t, pool: p.pool, topics: p.topics, logs: p.logs, position: p.position, log: slices.Clone(p.log)}
	from := newSource(p.source.dsn, p.source.slot, p.source.publication, p.source.newFeed)
	from.options = p.source.options
	return next.use(from)
}

// exec runs each statement in its own transaction.
func (p *pipeline) exec(statements ...string) {
	p.t.Helper()
	for _, statement := range statements {
		_, err := p.pool.Exec(p.t.Context(), statement)
		require.NoError(p.t, err, statement)
	}
}

func (p *pipeline) query(sql string, args ...any) []string {
	p.t.Helper()
	rows, _ := p.pool.Query(p.t.Context(), sql, args...)
	values, err := pgx.CollectRows(rows, pgx.RowTo[string])
	require.NoError(p.t, err, sql)
	return values
}

// await waits until a query returns true.
func (p *pipeline) await(condition string, args ...any) {
	p.t.Helper()
	kafkatest.Eventually(p.t, deadline, func() error {
		var ok bool
		if err := p.pool.QueryRow(p.t.Context(), condition, args...).Scan(&ok); err != nil || !ok {
			return fmt.Errorf("not true: %s: %w", condition, err)
		}
		return nil
	})
}

func (p *pipeline) crash() { require.NoError(p.t, p.source.Close()) }

// hosted returns the context for a call of the source.
func (p *pipeline) hosted() context.Context { return ingest.WithHost(p.t.Context(), p) }

// commit commits the next batch without acknowledging it.
func (p *pipeline) commit() error {
	ctx, cancel := context.WithTimeout(p.hosted(), deadline)
	defer cancel()
	if p.source.session == nil {
		if err := p.source.Open(ctx, p.position); err != nil {
			return err
		}
	}
	records, position, err := p.source.Next(ctx)
	if err != nil {
		return err
	}
	current, err := json.Marshal(&p.source.session.pos)
	require.NoError(p.t, err)
	require.Equal(p.t, string(current), string(position), "a call of tablesChanged is missing")
	for _, r := range records {
		c := &kgo.Record{Topic: r.Topic, Key: bytes.Clone(r.Key), Value: bytes.Clone(r.Value), Timestamp: r.Timestamp, Context: r.Context}
		for _, h := range r.Headers {
			c.Headers = append(c.Headers, kgo.RecordHeader{Key: h.Key, Value: bytes.Clone(h.Value)})
		}
		p.checkOrder(c)
		p.records, p.log = append(p.records, c), append(p.log, c)
	}
	if p.position = bytes.Clone(position); len(records) > 0 {
		p.batches = append(p.batches, len(records))
	}
	return nil
}

// checkOrder checks what sweepEvidence relies on.
func (p *pipeline) checkOrder(r *kgo.Record) {
	if r.Key == nil { // its topic is never swept
		return
	}
	if p.order[r.Topic] == nil {
		p.order[r.Topic] = map[int32]lsn{}
	}
	require.NoError(p.t, sweepEvidence{latest: p.order[r.Topic]}.check(r))
}

// step commits and acknowledges the next batch. After an error, the source is closed.
func (p *pipeline) step() error {
	err := p.commit()
	if err == nil {
		err = p.source.Ack(p.hosted())
	}
	if err != nil {
		p.crash()
	}
	return err
}

// until runs the source until done returns true, and returns the permanent error that stops it earlier.
func (p *pipeline) until(done func() bool) error {
	p.t.Helper()
	for end := time.Now().Add(deadline); ; {
		err := p.step()
		if flow.IsPermanent(err) || err == nil && done() {
			return err
		}
		require.True(p.t, time.Now().Before(end), "the source makes no progress; position %s, error %v", p.position, err)
		if err != nil {
			p.t.Log("transient error:", err)
			_ = sleep.For(p.t.Context(), 100*time.Millisecond)
		}
	}
}

// catchUp runs the source until it has seen everything that is committed.
func (p *pipeline) catchUp() error {
	p.t.Helper()
	target, err := parseLSN(p.query("SELECT pg_current_wal_flush_lsn()::text")[0])
	require.NoError(p.t, err)
	began := time.Now()
	return p.until(func() bool {
		s := p.source.session
		if s.pos.resumeAt().LSN < target || s.fatal != nil {
			return false
		}
		if s.inspectedAt.After(began) && p.isSettled() {
			return true
		}
		if f, ok := s.feed.(*tablesFeed); !ok || f.snapshot == nil {
			s.inspectAt = time.Time{}
		}
		return false
	})
}

// isSettled reports whether the source has copied, repaired, retired or reported each table.
func (p *pipeline) isSettled() bool {
	f, ok := p.source.session.feed.(*tablesFeed)
	if !ok {
		return p.source.session.pos.Outbox.Drained
	}
	if f.inspectAt.IsZero() { // the log has shown something that the next inspection reports
		return false
	}
	for topic, r := range f.repairs {
		isBlocked := slices.ContainsFunc(r.tables, func(t *table) bool {
			return f.problemOf(t) != nil && (f.waiting[t.OID] == nil || f.waiting[t.OID].problem(deadline) != nil)
		})
		if !isBlocked && !f.pos.isSuspended(topic) {
			return false
		}
	}
	for oid, state := range f.pos.Tables {
		w := f.waiting[oid]
		isReported := w != nil && w.problem(deadline) != nil && f.reported[w.problem(deadline).Error()]
		if !f.pos.isSuspended(state.Topic) && (state.Removed != 0 || state.Copy != copied && !isReported) {
			return false
		}
	}
	return true
}

// take returns the records since its last call as "topic operation key value".
func (p *pipeline) take() (lines []string) {
	for _, r := range p.records {
		line := fmt.Sprintf("%s %s %s", r.Topic, stream.Headers(r.Headers).Get(OperationHeader), r.Key)
		if r.Value != nil {
			line += " " + string(r.Value)
		}
		lines = append(lines, line)
	}
	p.records = nil
	return lines
}

// expect catches up and checks the new records.
func (p *pipeline) expect(lines ...string) {
	p.t.Helper()
	require.NoError(p.t, p.catchUp())
	require.Equal(p.t, lines, p.take())
}

// expectStop checks that the source stops with an error that contains the texts, and does so again after a restart.
func (p *pipeline) expectStop(texts ...string) {
	p.t.Helper()
	for range 2 {
		err := p.until(func() bool { return false })
		for _, text := range texts {
			require.ErrorContains(p.t, err, text)
		}
	}
}

// expectProblem is expectReport for a table that waits or is suspended.
func (p *pipeline) expectProblem(texts ...string) error {
	p.t.Helper()
	problem := p.expectReport(texts...)
	require.False(p.t, ingest.IsWarning(problem), problem)
	return problem
}

// expectWarning is expectReport for a table that continues.
func (p *pipeline) expectWarning(texts ...string) error {
	p.t.Helper()
	problem := p.expectReport(texts...)
	require.True(p.t, ingest.IsWarning(problem), problem)
	require.Empty(p.t, p.source.session.pos.Behind, "the slot retains WAL")
	return problem
}

// expectReport catches up, and returns the only problem that the source reports, which must contain the texts.
func (p *pipeline) expectReport(texts ...string) error {
	p.t.Helper()
	require.NoError(p.t, p.catchUp())
	require.Len(p.t, p.problems, 1)
	for _, text := range texts {
		require.ErrorContains(p.t, p.problems[0], text)
	}
	return p.problems[0]
}

var advisedStatement = regexp.MustCompile(`(ALTER|GRANT) [^;\n]*`)

// runAdvice runs the statements that an error contains.
func (p *pipeline) runAdvice(err error) {
	p.t.Helper()
	statements := advisedStatement.FindAllString(err.Error(), -1)
	require.NotEmpty(p.t, statements, err)
	p.exec(statements...)
}

// begin runs statements in a transaction that stays open.
func (p *pipeline) begin(statements string) pgx.Tx {
	p.t.Helper()
	tx, err := p.pool.Begin(p.t.Context())
	require.NoError(p.t, err)
	p.t.Cleanup(func() { _ = tx.Rollback(context.Background()) })
	_, err = tx.Exec(p.t.Context(), statements)
	require.NoError(p.t, err)
	return tx
}

func (p *pipeline) untilRecords(n int) {
	p.t.Helper()
	require.NoError(p.t, p.until(func() bool { return len(p.records) >= n }))
}

// release closes the source and waits until its slot is free.
func (p *pipeline) release() {
	p.crash()
	p.await("SELECT NOT EXISTS (SELECT FROM pg_replication_slots WHERE slot_name = $1 AND active)", p.source.slot)
}
