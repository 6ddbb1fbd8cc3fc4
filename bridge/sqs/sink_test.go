package sqs

import (
	"fmt"
	"math/rand/v2"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/weirstream/weir/bridge/internal/mapping"
	"github.com/weirstream/weir/bridge/internal/test/servertest"
	"github.com/weirstream/weir/serde"
	"github.com/weirstream/weir/stream"
)

func messagesWithBodies(bodies ...string) (messages []mapping.Message) {
	for i, body := range bodies {
		messages = append(messages, mapping.Message{ID: strconv.Itoa(i), Body: []byte(body)})
	}
	return messages
}

func headersNamed(names ...string) (headers []stream.Header) {
	for _, name := range names {
		headers = append(headers, stream.Header{Key: name, Value: []byte("value")})
	}
	return headers
}

func TestRecordsSurviveARoundTrip(t *testing.T) {
	headers := stream.Headers{{Key: "binary", Value: []byte{0, 0xff}}, {Key: "empty", Value: []byte{}}, {Key: "event-id", Value: []byte("e1")}}
	encoder, at := mapping.Encoder[[]byte, []byte]{Keys: serde.Bytes, Values: serde.Bytes}, time.UnixMilli(1_700_000_000_123)
	for _, suffix := range []string{"", ".fifo"} {
		q := newQueue(t, suffix, "3600")
		s := open(t, q)
		for i, want := range []stream.Record[[]byte, []byte]{
			{Key: []byte{0xff, 0}, Value: []byte("é\t\U0001F600")}, {Key: []byte("k"), Deleted: true}, {Value: []byte("null")},
		} {
			want.Time, want.Headers = at, headers
			m, err := encoder.Message(want, strconv.Itoa(i))
			require.NoError(t, err)
			_, err = newSink(q).Send(bounded(t), 0, []mapping.Message{m})
			require.NoError(t, err)
			got := next(t, s)[0]
			require.Equal(t, []any{want.Key, want.Value, at}, []any{got.Key, got.Value, got.Timestamp})
			require.Subset(t, got.Headers, headers)
			if suffix == "" {
				require.Equal(t, m.ID, string(stream.Headers(got.Headers).Get(mapping.MessageIDHeader)))
			}
			require.NoError(t, s.Ack(bounded(t)))
		}
	}
}

func TestMessagesThatAWSWouldRejectAreNotSent(t *testing.T) {
	s := newSink(mockQueue(t, "", func(request) object {
		t.Error("a message was sent")
		return nil
	}))
	for _, c := range []struct {
		text, body string
		headers    []string
	}{
		{"empty", "", nil}, {"not UTF-8", "\xff", nil}, {"U+0000 at byte 1", "a\x00", nil}, {"U+FFFF", "\uffff", nil},
		{"has 1025 bytes", strings.Repeat("x", 1025-len(mapping.MessageIDHeader+"String"+"1")), nil},
		{"11 attributes", "x", strings.Split("abcdefghij", "")},
		{"attribute name", "x", []string{"a b"}}, {"attribute name", "x", []string{"AWS.x"}}, {"attribute name", "x", []string{"a..b"}},
		{"attribute name", "x", []string{""}}, {"attribute name", "x", []string{strings.Repeat("a", 257)}},
	} {
		messages := messagesWithBodies("valid", c.body)
		messages[1].Headers = headersNamed(c.headers...)
		_, err := s.Send(bounded(t), 0, messages)
		servertest.RequirePermanent(t, err, c.text)
	}
}

func TestHeadersSelectsAttributes(t *testing.T) {
	s := newSink(queue{}, Headers("traceparent"))
	e, err := s.Service.Entry(mapping.Message{Body: []byte("x"), Headers: headersNamed("a b", "event-id", "traceparent", "weir-key")}, 0)
	require.NoError(t, err)
	require.Len(t, e.Content.Attributes, 4)
	require.NotContains(t, e.Content.Attributes, "a b")
}

func TestEveryEntryOfAResponseIsChecked(t *testing.T) {
	s := newSink(mockQueue(t, "", func(r request) object {
		return r.results(func(e requestEntry) string { return strings.TrimPrefix(e.MessageBody, "ok") })
	}))
	for code, check := range map[string]func(*testing.T, error, string){
		"InvalidMessageContents": servertest.RequirePermanent, "InternalError": servertest.RequireTransient,
		"RequestThrottled": servertest.RequireTransient, "omit": servertest.RequireTransient,
	} {
		accepted, err := s.Send(bounded(t), 0, messagesWithBodies("ok", code, "ok"))
		check(t, err, strings.Replace(code, "omit", "MissingResult", 1))
		require.Equal(t, []bool{true, false, true}, accepted)
	}
}

func TestFailedRequestBlamesAMessageOnlyForItsContent(t *testing.T) {
	s := newSink(mockQueue(t, "", func(r request) object { return object{"__type": r.Entries[0].MessageBody} }))
	for code, check := range map[string]func(*testing.T, error, string){
		"InvalidParameterValue": servertest.RequirePermanent, "AccessDenied": servertest.RequireTransient,
		"QueueDoesNotExist": servertest.RequireTransient, "KmsDisabled": servertest.RequireTransient,
	} {
		accepted, err := s.Send(bounded(t), 0, messagesWithBodies(code))
		check(t, err, code)
		require.Equal(t, []bool{false}, accepted)
	}
}

//weir:race
func TestFIFOGroupKeepsItsOrderWhenEntriesFail(t *testing.T) {
	rng := rand.New(rand.NewPCG(1, 0))
	var mu sync.Mutex
	failOnce, want, got := map[string]bool{}, map[string][]string{}, map[string][]string{}
	var messages []mapping.Message
	for i := range 200 {
		key, body := fmt.Sprint("key", rng.IntN(15)), strconv.Itoa(i)
		messages = append(messages, mapping.Message{ID: body, Key: []byte(key), Body: []byte(body)})
		failOnce[body], want[key] = rng.IntN(5) == 0, append(want[key], body)
	}
	s := newSink(mockQueue(t, ".fifo", func(r request) object {
		mu.Lock()
		defer mu.Unlock()
		return r.results(func(e requestEntry) string {
			if failOnce[e.MessageBody] {
				failOnce[e.MessageBody] = false
				return "InternalError"
			}
			got[e.MessageGroupID] = append(got[e.MessageGroupID], e.MessageBody)
			return ""
		})
	}))
	for ctx := bounded(t); len(messages) > 0; {
		accepted, _ := s.Send(ctx, 0, messages)
		require.NoError(t, ctx.Err())
		var rest []mapping.Message
		for i, m := range messages {
			if !accepted[i] {
				rest = append(rest, m)
			}
		}
		messages = rest
	}
	require.Equal(t, want, got)
}

func TestMissingQueueFailsTheCheck(t *testing.T) {
	q := newQueue(t, "", "30")
	require.NoError(t, To(q.client, q.url, serde.String, serde.String).Check(bounded(t)))
	servertest.RequirePermanent(t, To(q.client, q.url+"-missing", serde.String, serde.String).Check(bounded(t)), "create the queue")
}

func TestInvalidArguments(t *testing.T) {
	q := mockQueue(t, "", nil)
	servertest.RequirePermanent(t, To(nil, q.url, serde.String, serde.String).Check(t.Context()), "client is nil")
	servertest.RequirePermanent(t, To(q.client, "orders", serde.String, serde.String).Check(t.Context()), "queue URL")
	for text, s := range map[string]stream.Source{
		"client is nil": From(nil, q.url, "topic"), "queue URL": From(q.client, "", "topic"), "topic name": From(q.client, q.url, ""),
	} {
		servertest.RequirePermanent(t, s.Open(t.Context(), nil), text)
		require.NoError(t, s.Close())
	}
}
