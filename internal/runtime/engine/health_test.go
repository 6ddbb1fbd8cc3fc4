package engine_test

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/weirstream/weir/internal/runtime/hooks"
	"github.com/weirstream/weir/internal/test/kafkatest"
	"github.com/weirstream/weir/serde"
	"github.com/weirstream/weir/stream"
)

// A ward is an app that counts words, with what its doctors see of it.
type ward struct {
	t     *testing.T
	fake  *kfake.Cluster
	app   *stream.App
	log   slog.Handler
	ended chan error
	stop  func()
}

func newWard(t *testing.T) *ward {
	w := &ward{t: t, fake: kafkatest.Fake(t), log: slog.DiscardHandler}
	kafkatest.CreateTopic(t, w.fake.ListenAddrs(), "words", 1, nil)
	kafkatest.CreateTopic(t, w.fake.ListenAddrs(), "counts", 1, nil)
	return w
}

// start runs the app, which calls do with each word.
func (w *ward) start(do func(string) (string, error)) {
	top := stream.New("ward")
	top.Stream(stream.NewTopic("words", serde.String, serde.String)).TryMap(do).GroupByKey().Count("words").Updates().
		To(stream.NewTopic("counts", serde.String, serde.Int64))
	cfg := stream.Config{Brokers: w.fake.ListenAddrs(), StateDir: w.t.TempDir(), Workers: 1, Logger: slog.New(w.log)}
	hooks.Override(&cfg, hooks.Replacements{StillAfter: 200 * time.Millisecond})
	var err error
	w.app, err = top.Build(cfg)
	require.NoError(w.t, err)
	ctx, stop := context.WithCancel(w.t.Context())
	ended := make(chan error, 1)
	w.ended, w.stop = ended, stop
	go func() { ended <- w.app.Run(ctx) }()
}

func (w *ward) say(word string) {
	w.t.Helper()
	kafkatest.Produce(w.t, w.fake.ListenAddrs(), &kgo.Record{Topic: "words", Key: []byte(word), Value: []byte(word)})
}

// answers waits until a path answers with a status and a text that holds all these parts.
func (w *ward) answers(path string, status int, parts ...string) {
	w.t.Helper()
	kafkatest.Eventually(w.t, patience, func() error {
		got := httptest.NewRecorder()
		w.app.Handler(prometheus.NewRegistry()).ServeHTTP(got, httptest.NewRequest(http.MethodGet, path, nil))
		for _, part := range parts {
			if got.Code != status || !strings.Contains(got.Body.String(), part) {
				return fmt.Errorf("%s answers %d: %s", path, got.Code, got.Body.String())
			}
		}
		return nil
	})
}

// told hands on lines of a log that have a text in them.
type told struct {
	text  string
	lines chan string
}

func (l told) Write(line []byte) (int, error) {
	if strings.Contains(string(line), l.text) {
		l.lines <- string(line)
	}
	return len(line), nil
}

// A worker that has been busy with one thing for long is named once in the log, whatever it waits for.
func TestBusyWorkerIsTold(t *testing.T) {
	w, log := newWard(t), told{"busy with one thing", make(chan string, 100)}
	w.log = slog.NewTextHandler(log, nil)
	gate := make(chan struct{})
	w.start(func(word string) (string, error) {
		<-gate
		return word, nil
	})
	w.say("slow")
	select {
	case line := <-log.lines:
		require.Contains(t, line, "level=WARN")
	case <-time.After(patience):
		t.Fatal("nothing is said")
	}
	w.answers("/healthz", http.StatusServiceUnavailable, "is busy with one thing")
	require.Empty(t, log.lines, "it is said again")
	close(gate)
	w.stop()
	require.NoError(t, <-w.ended)
}

// An app that does not end soon after it was told to says what it waits for.
func TestSlowStopIsTold(t *testing.T) {
	w, log := newWard(t), told{"is to end, and waits", make(chan string, 1000)}
	w.log = slog.NewTextHandler(log, nil)
	called, gate := make(chan struct{}), make(chan struct{})
	w.start(func(word string) (string, error) {
		close(called)
		<-gate
		return word, nil
	})
	w.say("slow")
	<-called
	w.stop()
	select {
	case line := <-log.lines:
		require.Contains(t, line, `for="a function of the topology to return"`)
	case <-time.After(patience):
		t.Fatal("nothing is said")
	}
	close(gate)
	require.NoError(t, <-w.ended)
}

// An app that only another process can help is not healthy: one of its functions does not return, whether it is to end or
// not.
func TestFunctionThatDoesNotReturn(t *testing.T) {
	w := newWard(t)
	gates := map[string]chan struct{}{"first": make(chan struct{}), "second": make(chan struct{})}
	w.start(func(word string) (string, error) {
		<-gates[word]
		return word, nil
	})
	w.answers("/readyz", http.StatusOK, "ready")
	w.say("first")
	w.answers("/healthz", http.StatusServiceUnavailable, "worker ", ".0 is busy with one thing since 20")
	close(gates["first"])
	w.answers("/healthz", http.StatusOK, "ok")

	w.say("second")
	w.answers("/healthz", http.StatusServiceUnavailable, "busy")
	w.stop()
	w.answers("/healthz", http.StatusServiceUnavailable, "the app is to end since 20")
	close(gates["second"])
	require.NoError(t, <-w.ended)
	w.answers("/healthz", http.StatusOK, "ok")
	w.answers("/readyz", http.StatusServiceUnavailable, "the app has stopped")
}

// Nor is one that an error has ended, while its process goes on.
func TestEndedByAnError(t *testing.T) {
	w := newWard(t)
	w.start(func(word string) (string, error) { return "", stream.Permanent(errors.New("no such " + word)) })
	w.say("word")
	err := <-w.ended
	require.ErrorContains(t, err, "no such word")
	w.answers("/healthz", http.StatusServiceUnavailable, "the app has stopped: ", "no such word")
}

// What an app waits for says whether it goes on: a restore has so much left to read, or reads nothing, and a task cannot
// start, since when and why.
func TestWhatAnAppWaitsFor(t *testing.T) {
	w := newWard(t)
	same := func(word string) (string, error) { return word, nil }
	w.start(same)
	w.say("word")
	kafkatest.Eventually(t, patience, func() error {
		if n := len(kafkatest.ReadAll(t, w.fake.ListenAddrs(), "counts", kgo.ReadCommitted())[0]); n != 1 {
			return fmt.Errorf("there are %d counts", n)
		}
		return nil
	})
	w.stop()
	require.NoError(t, <-w.ended)

	other := kafkatest.NewClient(t, w.fake.ListenAddrs(), kgo.TransactionalID("other"))
	require.NoError(t, other.BeginTransaction())
	require.NoError(t, other.ProduceSync(t.Context(), &kgo.Record{Topic: "ward-words-changelog", Key: []byte("k")}).FirstErr())
	w.start(same) // with another state directory
	w.answers("/readyz", http.StatusServiceUnavailable, "task 0_0 to be restored, since 20",
		" records of changelogs are left to read; none could be read since 20")
	w.answers("/healthz", http.StatusOK, "ok")
	require.NoError(t, other.EndTransaction(t.Context(), kgo.TryAbort))
	w.answers("/readyz", http.StatusOK, "ready")
	w.stop()
	require.NoError(t, <-w.ended)

	var refuses atomic.Bool
	refuses.Store(true)
	w.fake.ControlKey(int16(kmsg.ListOffsets), func(req kmsg.Request) (kmsg.Response, error, bool) {
		w.fake.KeepControl()
		asked := req.(*kmsg.ListOffsetsRequest)
		if !refuses.Load() || asked.Topics[0].Topic != "words" {
			return nil, nil, false
		}
		resp := req.ResponseKind().(*kmsg.ListOffsetsResponse)
		p := kmsg.NewListOffsetsResponseTopicPartition()
		p.ErrorCode = kerr.KafkaStorageError.Code
		resp.Topics = append(resp.Topics, kmsg.ListOffsetsResponseTopic{
			Topic: "words", Partitions: []kmsg.ListOffsetsResponseTopicPartition{p},
		})
		return resp, nil, true
	})
	w.start(same)
	w.answers("/readyz", http.StatusServiceUnavailable, "the app waits for task 0_0, which cannot start since 20", "KAFKA_STORAGE_ERROR")
	refuses.Store(false)
	w.answers("/readyz", http.StatusOK, "ready")
	w.stop()
	require.NoError(t, <-w.ended)
}
