package trips

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"net/http"
	"net/http/httptest"
	"net/url"
	"strings"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/event"
	"github.com/weirstream/weir/event/saga"
	"github.com/weirstream/weir/internal/job/command"
	"github.com/weirstream/weir/internal/job/savepoint/restore"
	"github.com/weirstream/weir/internal/job/savepoint/take"
	"github.com/weirstream/weir/internal/runtime/hooks"
	"github.com/weirstream/weir/internal/test/kit/apptest"
	"github.com/weirstream/weir/internal/test/kit/kafkatest"
	"github.com/weirstream/weir/internal/test/kit/wait"
	"github.com/weirstream/weir/postgres"
	"github.com/weirstream/weir/postgres/internal/pgtest"
	"github.com/weirstream/weir/stream"
)

const deadline = 5 * time.Minute // of each wait

// The table has no constraint, so that it shows an effect that happened twice. An Undo has the change -1.
const schema = `CREATE TABLE effects (seq serial, trip text NOT NULL, step text NOT NULL, change int NOT NULL, by_hand boolean NOT NULL)`

// A world is the job, its servers and its trips. The fields belong to the test's goroutine, except that any may use participant.
type world struct {
	t     *testing.T
	rng   *rand.Rand
	seen  map[string]int // counts what the history has covered
	names topics

	brokers     []string
	kafka       *kgo.Client
	pool        *pgxpool.Pool
	participant *postgres.Participant

	stateDir string
	log      apptest.Log
	release  release
	job      *apptest.Run
	queries  http.Handler
	retired  map[string]bool // in any release so far
	restored bool

	trips []*trip
	byKey map[string]*trip

	written, read map[partition]int64 // the offset after the last record that the test has written or read
}

type partition struct {
	topic  string
	number int32
}

func newWorld(t *testing.T, seed uint64) *world {
	app := fmt.Sprint("trips-", rand.Uint32())
	w := &world{
		t: t, rng: rand.New(rand.NewPCG(seed, 3)), seen: map[string]int{}, stateDir: t.TempDir(), retired: map[string]bool{},
		names: topics{app, app + "-starts", app + "-approvals", app + "-replies", app + "-commands", app + "-statuses"},
		byKey: map[string]*trip{}, written: map[partition]int64{}, read: map[partition]int64{},
	}
	if *embedded {
		w.brokers = kafkatest.Fake(t).ListenAddrs()
	} else {
		w.brokers = kafkatest.Shared(t).Addrs()
	}
	for _, topic := range []string{w.names.starts, w.names.approvals, w.names.replies, w.names.commands, w.names.statuses} {
		kafkatest.CreateTopic(t, w.brokers, topic, 2, nil)
	}
	w.kafka, w.pool = kafkatest.NewClient(t, w.brokers), pgtest.Shared(t).Pool(t, schema)
	w.participant = postgres.NewParticipant(postgres.New(w.pool))
	require.NoError(t, w.participant.Check(t.Context()))
	w.log.ShowOnFailure(t)
	return w
}

// execute carries out a command. The fate decides whether the service refuses it or fails.
func (w *world) execute(ctx context.Context, c saga.Command, f fate) error {
	_, name, _ := strings.Cut(c.ID, ":")
	step, isUndo := strings.CutSuffix(name, ":undo")
	_, err := w.participant.Once(ctx, c, func(ctx context.Context, tx pgx.Tx) ([]byte, error) {
		change := 1
		if isUndo {
			change = -1
		}
		// The effect comes first, so that a refusal or failure has something to roll back.
		_, err := tx.Exec(ctx, "INSERT INTO effects (trip, step, change, by_hand) VALUES ($1, $2, $3, false)", c.Key, step, change)
		switch {
		case err == nil && name == f.refused:
			err = stream.Permanent(errors.New("declined"))
		case err == nil && name == f.failing && c.Attempt <= f.failures:
			err = errors.New("unavailable")
		}
		return nil, err
	})
	return err
}

func (w *world) build(r release) *stream.App {
	call := func(ctx context.Context, c saga.Command) error { return w.execute(ctx, c, fate{}) }
	app, err := r.topology(w.names, call).Build(stream.Config{
		Brokers: w.brokers, StateDir: w.stateDir, Workers: 1, CommitInterval: 10 * time.Millisecond, MemoryLimit: 128 << 20,
		Logger: w.log.Logger(),
	})
	require.NoError(w.t, err)
	return app
}

func (w *world) commandJob(r release) *command.Job {
	job := hooks.JobOf(w.build(r))
	job.Out, job.Progress = &w.log, io.Discard
	return job
}

// stop stops the job and reads its remaining output, so that every status is attributed to the release that wrote it.
func (w *world) stop() {
	if w.job != nil {
		w.job.Stop()
		w.job = nil
		w.readOutput()
	}
}

func (w *world) deploy(r release) {
	w.stop()
	w.t.Logf("with %d trips, of which %d are open, deploy %v", len(w.trips), len(w.trips)-w.count((*trip).isSettled), r)
	for _, s := range r.steps {
		w.retired[s.id] = w.retired[s.id] || s.retired
	}
	app := w.build(r)
	w.release, w.queries, w.job = r, app.QueryHandler(), apptest.Start(w.t, app.Run)
}

// A savepoint also has what the test knew when it was taken.
type savepoint struct {
	location string
	release  release
	views    map[string]view
}

func (w *world) takeSavepoint() savepoint {
	w.stop()
	taken, err := take.Take(w.t.Context(), w.commandJob(w.release), take.Options{Dest: w.t.TempDir(), Lease: deadline})
	require.NoError(w.t, err)
	saved := savepoint{taken.Location, w.release, map[string]view{}}
	for _, tr := range w.trips {
		saved.views[tr.key] = tr.view
	}
	w.t.Log("savepoint")
	w.deploy(w.release)
	return saved
}

// rollBack follows the runbook. The participants' tables stay as they are, and commands that are in flight still arrive.
func (w *world) rollBack(saved savepoint, r release) {
	w.stop()
	require.NoError(w.t, restore.Run(w.t.Context(), w.commandJob(r),
		restore.Options{Savepoint: saved.location, ReplayOutputs: true, ReplayInto: []string{"trip"}, Execute: true}))
	for _, tr := range w.trips {
		tr.view = saved.views[tr.key]
	}
	w.restored = true
	w.t.Log("restore")
	w.deploy(r)
	w.exchange()
}

// exchange writes records, waits until the job has committed all that the test has ever written, and reads the job's output.
func (w *world) exchange(records ...*kgo.Record) {
	require.NoError(w.t, w.kafka.ProduceSync(w.t.Context(), records...).FirstErr())
	for _, r := range records {
		p := partition{r.Topic, r.Partition}
		w.written[p] = max(w.written[p], r.Offset+1)
	}
	require.NoError(w.t, wait.For(w.job.Running, deadline, func() error {
		committed := kafkatest.CommittedOffsets(w.t, w.brokers, w.names.app)
		for p, end := range w.written {
			if o, _ := committed.Lookup(p.topic, p.number); o.At < end {
				return fmt.Errorf("the job has committed offset %d of %d in %v", o.At, end, p)
			}
		}
		return nil
	}))
	w.readOutput()
	w.readConflicts()
}

// readConflicts finds the sagas that are stuck after their final status, which no status shows.
func (w *world) readConflicts() {
	for _, tr := range w.trips {
		if tr.status.Step == "" {
			tr.stuck, tr.attention = "", false
		}
	}
	for _, row := range w.listStuck("") {
		require.True(w.t, row.Value.Phase != "" && row.Value.Error != "", "the row of a stuck saga has its phase and reason: %+v", row)
		if tr := w.byKey[row.Key]; tr.status.Step == "" && tr.status.Phase == row.Value.Phase {
			w.seen["rounds stuck after the final status"]++
			w.stick(tr, row.Value.Error)
		}
	}
}

type stuckRow struct {
	Key   string
	Value struct {
		Phase saga.Phase
		Error string
	}
}

// listStuck runs the query of "streamrun saga list --stuck", and follows its pages.
func (w *world) listStuck(query string) []stuckRow {
	var page struct {
		Rows []stuckRow
		Next string
	}
	require.NoError(w.t, wait.For(w.job.Running, deadline, func() error {
		response := httptest.NewRecorder()
		w.queries.ServeHTTP(response, httptest.NewRequest("GET", "http://localhost/stores/trip/kept/stuck-sagas"+query, nil))
		if response.Code == http.StatusServiceUnavailable { // a task is starting
			return errors.New(response.Body.String())
		}
		require.Equal(w.t, http.StatusOK, response.Code, response.Body.String())
		return json.Unmarshal(response.Body.Bytes(), &page)
	}))
	if page.Next == "" {
		return page.Rows
	}
	return append(page.Rows, w.listStuck("?page="+url.QueryEscape(page.Next))...)
}

func (w *world) readOutput() {
	for _, r := range w.unread(w.names.statuses) {
		var status saga.Status[string]
		require.NoError(w.t, json.Unmarshal(r.Value, &status))
		meta, _ := event.Read(r.Headers)
		w.observe(w.byKey[string(r.Key)], status, meta.Version)
	}
	for _, r := range w.unread(w.names.commands) {
		c, err := saga.CommandOf(r.Headers)
		require.NoError(w.t, err)
		w.byKey[c.Key].inFlight = append(w.byKey[c.Key].inFlight, c)
	}
}

func (w *world) unread(topic string) (records []*kgo.Record) {
	for _, all := range kafkatest.ReadAll(w.t, w.brokers, topic, kgo.ReadCommitted()) {
		for _, r := range all {
			if p := (partition{topic, r.Partition}); r.Offset >= w.read[p] {
				records, w.read[p] = append(records, r), r.Offset+1
			}
		}
	}
	return records
}

func (w *world) count(f func(*trip) bool) (n int) {
	for _, tr := range w.trips {
		if f(tr) {
			n++
		}
	}
	return n
}
