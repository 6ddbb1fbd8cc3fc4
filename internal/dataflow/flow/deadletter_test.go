package flow

import (
	"errors"
	"log/slog"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"
)

// lastRecordOutput is an Output that keeps the last record.
type lastRecordOutput struct {
	Output
	max     int32
	ms      int64
	value   []byte
	headers map[string]string
}

func (w *lastRecordOutput) Topic(name string) (*Topic, error) {
	return &Topic{Name: name, Partitions: 1, MaxBytes: w.max}, nil
}

func (w *lastRecordOutput) Send(_ *Topic, _ int32, _, value []byte, ms int64, headers []kgo.RecordHeader) {
	w.value, w.ms, w.headers = value, ms, map[string]string{}
	for _, h := range headers {
		if _, twice := w.headers[h.Key]; twice {
			panic("duplicate header: " + h.Key)
		}
		w.headers[h.Key] = string(h.Value)
	}
}

func redrivenContext(w *lastRecordOutput) *Context {
	task := NewEnv(0, 0, w, []string{"parse"}, nil)
	task.App, task.Now = "app", func() int64 { return 5_000 }
	return &Context{Env: task, Time: 7, Source: &kgo.Record{
		Topic: "in", Partition: 3, Offset: 9, Timestamp: time.UnixMilli(6), Value: []byte("v"),
		Headers: []kgo.RecordHeader{
			{Key: "trace", Value: []byte("t")}, {Key: HeaderAttempts, Value: []byte("2")}, {Key: HeaderFirstSeen, Value: []byte("1000")},
			{Key: HeaderRedriven, Value: []byte("dead 0:1")},
		},
	}}
}

var toDead = &Policy{Action: DeadLetter, Topic: "dead"}

// A redriven record that fails again accumulates its attempts and keeps its first-seen time.
func TestDeadLetterOfARedrivenRecord(t *testing.T) {
	w := &lastRecordOutput{}
	c := redrivenContext(w)
	c.Reject(toDead, 0, Failed, errors.New("still wrong"), 3)
	require.NoError(t, c.Err)
	require.Equal(t, map[string]string{
		"trace": "t", HeaderApp: "app", HeaderOperator: "parse", HeaderReason: "failed", HeaderError: "still wrong", HeaderAttempts: "5",
		HeaderTopic: "in", HeaderPartition: "3", HeaderOffset: "9", HeaderTime: "6", HeaderFirstSeen: "1000",
	}, w.headers)
	require.Equal(t, "v", string(w.value))
	require.EqualValues(t, 5_000, w.ms, "the timestamp must be the failure time, so that retention does not depend on event time")
	require.Equal(t, map[string]int64{"dead": 1}, c.Env.DeadLetters)
}

func TestDeadLetterSizeLimits(t *testing.T) {
	w := &lastRecordOutput{}
	c := redrivenContext(w)
	c.Reject(toDead, 0, Failed, &PanicError{Value: strings.Repeat("ä", maxError), Stack: make([]byte, 10*maxStack)}, 1)
	require.Len(t, w.headers[HeaderStack], maxStack+3)
	require.LessOrEqual(t, len(w.headers[HeaderError]), maxError+3)

	c = redrivenContext(&lastRecordOutput{max: 300})
	c.Reject(toDead, 0, TooLarge, errors.New(strings.Repeat("x", 300)), 1)
	require.ErrorContains(t, c.Err, "topic dead accepts at most 300 (max.message.bytes)")
}

func TestDeadLetterOmitsItsValueAsTheLastStep(t *testing.T) {
	reject := func(topic string, limit int) (*lastRecordOutput, error) {
		w := &lastRecordOutput{max: int32(limit)}
		c := redrivenContext(w)
		c.Env.Log = slog.New(slog.DiscardHandler)
		c.Source.Topic, c.Source.Value = topic, make([]byte, 5000)
		c.Reject(toDead, 0, Failed, errors.New("wrong"), 1)
		return w, c.Err
	}
	w, _ := reject("in", 0)
	size := RecordSize(nil, w.value, nil)
	for key, value := range w.headers {
		size += len(key) + len(value) + 6
	}
	w, err := reject("in", size)
	require.NoError(t, err)
	require.Len(t, w.value, 5000)

	w, err = reject("in", size-1)
	require.NoError(t, err)
	require.Nil(t, w.value)
	require.Equal(t, &Omission{1, "in", 5000, Digest(make([]byte, 5000))}, ParseOmission([]byte(w.headers[HeaderOmitted])))
	require.NotContains(t, w.headers, HeaderTopic, "earlier versions would redrive a tombstone")

	for _, purged := range []string{"app-by-repartition", "app-rows-changelog"} {
		_, err = reject(purged, size-1)
		require.ErrorContains(t, err, "(max.message.bytes); raise that limit, and restart the job")
	}
}
