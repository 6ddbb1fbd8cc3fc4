package sns

import (
	"bytes"
	"context"
	"crypto/rand"
	"fmt"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"testing"
	"time"

	awssns "github.com/aws/aws-sdk-go-v2/service/sns"
	"github.com/stretchr/testify/require"

	"github.com/weirstream/weir/bridge/internal/mapping"
	"github.com/weirstream/weir/bridge/internal/test/awstest"
	"github.com/weirstream/weir/bridge/internal/test/servertest"
	"github.com/weirstream/weir/bridge/sqs"
	"github.com/weirstream/weir/internal/test/kit/apptest"
	"github.com/weirstream/weir/internal/test/kit/conformance"
	"github.com/weirstream/weir/internal/test/kit/tier"
	"github.com/weirstream/weir/serde"
	"github.com/weirstream/weir/stream"
)

func TestMain(m *testing.M) {
	defer awstest.CloseShared()
	m.Run()
}

// A subscription is a topic of the emulator, and a queue that receives its messages.
type subscription struct {
	awstest.Queue
	awstest.Gated
	client *awssns.Client
	topic  string
}

// subscribe creates a subscription with raw delivery. suffix is "" or ".fifo".
func subscribe(t *testing.T, suffix string) (s subscription) {
	var err error
	s.client = awssns.NewFromConfig(awstest.Config(awstest.Shared(t).Address()))
	s.Queue, err = awstest.Shared(t).NewQueue(t.Context(), suffix)
	require.NoError(t, err)
	in := &awssns.CreateTopicInput{Name: new(rand.Text() + suffix)}
	if suffix != "" {
		in.Attributes = map[string]string{"FifoTopic": "true"}
	}
	topic, err := s.client.CreateTopic(t.Context(), in)
	require.NoError(t, err)
	_, err = s.client.Subscribe(t.Context(), &awssns.SubscribeInput{
		TopicArn: topic.TopicArn, Protocol: new("sqs"), Endpoint: &s.ARN, Attributes: map[string]string{"RawMessageDelivery": "true"},
	})
	require.NoError(t, err)
	s.topic, s.Gated = *topic.TopicArn, awstest.NewGated(t, *topic.TopicArn)
	return s
}

func TestSinkConformance(t *testing.T) {
	manyHeaders := map[string]string{}
	for i := range 10 {
		manyHeaders[fmt.Sprint("header", i)] = "value"
	}
	test := func(t *testing.T, suffix string) {
		conformance.TestSink(t, conformance.Sink{
			Guarantee: conformance.Guarantee{Ordered: suffix != ""}, Backlog: awstest.Backlog,
			Setup: func(t *testing.T) conformance.Receiver { return subscribe(t, suffix) },
			Connect: func(_ context.Context, address string) (stream.Database[string, []byte], error) {
				config, topic := awstest.Unpack(address)
				return To(awssns.NewFromConfig(config), topic, serde.String, serde.Bytes), nil
			},
			Unacceptable: []conformance.Message{
				{Key: "too-large", Value: bytes.Repeat([]byte("x"), 262144)}, {Key: "empty"}, {Key: "binary", Value: []byte{0, 0xff}},
				{Key: "attributes", Value: []byte("too many attributes"), Headers: manyHeaders},
			},
		})
	}
	t.Run("FIFO", func(t *testing.T) { test(t, ".fifo") })
	if tier.Thorough() {
		t.Run("standard", func(t *testing.T) { test(t, "") })
	}
}

func TestRecordsReturnThroughAQueue(t *testing.T) {
	headers := stream.Headers{{Key: "binary", Value: []byte{0, 0xff}}, {Key: "empty", Value: []byte{}}, {Key: "event-id", Value: []byte("e1")}}
	encoder, at := mapping.Encoder[[]byte, []byte]{Keys: serde.Bytes, Values: serde.Bytes}, time.UnixMilli(1_700_000_000_123)
	s := subscribe(t, "")
	source := sqs.From(s.Client, s.URL, "topic")
	require.NoError(t, source.Open(t.Context(), nil))
	defer source.Close()
	for _, want := range []stream.Record[[]byte, []byte]{
		{Key: []byte{0xff, 0}, Value: []byte("é\t&=+<\U0001F600")}, {Key: []byte("k"), Deleted: true}, {Value: []byte("null")},
		{Key: []byte(`{"id":1}`), Value: []byte("v")},
	} {
		want.Time, want.Headers = at, headers
		m, err := encoder.Message(want, "id")
		require.NoError(t, err)
		_, err = newSink(s.client, s.topic).Send(t.Context(), 0, []mapping.Message{m})
		require.NoError(t, err)
		records, _, err := source.Next(t.Context())
		require.NoError(t, err)
		require.Equal(t, []any{want.Key, want.Value, at}, []any{records[0].Key, records[0].Value, records[0].Timestamp})
		require.Subset(t, records[0].Headers, append(headers, stream.Header{Key: "weir-message-id", Value: []byte("id")}))
		require.NoError(t, source.Ack(t.Context()))
	}
}

func TestNoAttributeHoldsJSON(t *testing.T) {
	encoder := mapping.Encoder[string, string]{Keys: serde.String, Values: serde.String}
	for value, want := range map[string]string{
		`{"id":1}`: "weir-base64:eyJpZCI6MX0=",
		`"a"`:      "weir-base64:ImEi",
		`[1,2]`:    "weir-base64:WzEsMl0=",
		`{}`:       "weir-base64:e30=",
		`a"b`:      "weir-base64:YSJi",
		`a\b`:      "weir-base64:YVxi",
		`order-1`:  "order-1",
		`17`:       "17",
		`[eu] a`:   "[eu] a",
	} {
		headers := stream.Headers{{Key: "header", Value: []byte(value)}}
		m, err := encoder.Message(stream.Record[string, string]{Key: value, Value: value, Headers: headers}, "id")
		require.NoError(t, err)
		entry, err := newSink(nil, mockARN).Service.Entry(m, 0)
		require.NoError(t, err)
		require.Equal(t, want, *entry.Content.Attributes["weir-key"].StringValue)
		require.Equal(t, want, *entry.Content.Attributes["header"].StringValue)
		require.Equal(t, value, *entry.Content.Body)
		require.Equal(t, value, string(mapping.Bytes(want)))
	}
}

func TestMissingTopicFailsTheCheck(t *testing.T) {
	s := subscribe(t, "")
	require.NoError(t, newSink(s.client, s.topic).Check(t.Context()))
	servertest.RequirePermanent(t, newSink(s.client, s.topic+"-missing").Check(t.Context()), "create the topic")
}

const mockARN = "arn:aws:sns:us-east-1:123456789012:mock"

// A mock responds as the emulator never does. The body of each message is the outcome that it gets: "ok" with any suffix, "omit", an
// error code, or "all:" and the error code of the whole request.
type mock struct {
	mu         sync.Mutex
	attributes map[string]string
	requests   []int // the number of entries of each
}

func (m *mock) client(t *testing.T) *awssns.Client {
	server := httptest.NewServer(m)
	t.Cleanup(server.Close)
	return awssns.NewFromConfig(awstest.Config(server.Listener.Addr().String()), func(o *awssns.Options) { o.RetryMaxAttempts = 1 })
}

func (m *mock) set(name, value string) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.attributes = map[string]string{name: value}
}

func (m *mock) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	m.mu.Lock()
	defer m.mu.Unlock()
	var attributes, successful, failed string
	for name, value := range m.attributes {
		attributes += fmt.Sprintf("<entry><key>%s</key><value>%s</value></entry>", name, value)
	}
	field := func(n int, name string) string {
		return r.FormValue(fmt.Sprintf("PublishBatchRequestEntries.member.%d.%s", n, name))
	}
	for n := 1; field(n, "Id") != ""; n++ {
		if n == 1 {
			m.requests = append(m.requests, 0)
		}
		m.requests[len(m.requests)-1]++
		switch code, isAll := strings.CutPrefix(field(n, "Message"), "all:"); {
		case isAll:
			http.Error(w, "<ErrorResponse><Error><Code>"+code+"</Code></Error></ErrorResponse>", http.StatusBadRequest)
			return
		case strings.HasPrefix(code, "ok"):
			successful += "<member><Id>" + field(n, "Id") + "</Id></member>"
		case code != "omit":
			failed += fmt.Sprintf("<member><Id>%s</Id><Code>%s</Code><SenderFault>true</SenderFault></member>", field(n, "Id"), code)
		}
	}
	fmt.Fprintf(w, "<%[1]sResponse><%[1]sResult><Attributes>%s</Attributes><Successful>%s</Successful><Failed>%s</Failed></%[1]sResult>"+
		"</%[1]sResponse>", r.FormValue("Action"), attributes, successful, failed)
}

func messages(bodies ...string) (all []mapping.Message) {
	for _, body := range bodies {
		all = append(all, mapping.Message{ID: "id", Body: []byte(body)})
	}
	return all
}

func TestOnlyErrorsOfContentBlameAMessage(t *testing.T) {
	s := newSink(new(mock).client(t), mockARN)
	for code, check := range map[string]func(*testing.T, error, string){
		"InvalidParameter": servertest.RequirePermanent, "ParameterValueInvalid": servertest.RequirePermanent,
		"Throttled": servertest.RequireTransient, "AuthorizationError": servertest.RequireTransient, "NotFound": servertest.RequireTransient,
	} {
		accepted, err := s.Send(t.Context(), 0, messages("ok", code, "ok"))
		check(t, err, code)
		require.Equal(t, []bool{true, false, true}, accepted)
		accepted, err = s.Send(t.Context(), 0, messages("ok", "all:"+code))
		check(t, err, "PublishBatch")
		require.Equal(t, []bool{false, false}, accepted)
	}
	accepted, err := s.Send(t.Context(), 0, messages("omit", "ok"))
	servertest.RequireTransient(t, err, "MissingResult")
	require.Equal(t, []bool{false, true}, accepted)
}

func TestMessagesAndRequestsFitTheMaximumMessageSize(t *testing.T) {
	m := new(mock)
	s, body := newSink(m.client(t), mockARN), "ok"+strings.Repeat("x", 1000)
	m.set("MaximumMessageSize", "1024")
	_, err := s.Send(t.Context(), 0, messages("ok", body))
	servertest.RequirePermanent(t, err, "has 1025 bytes with its attributes, but the MaximumMessageSize of SNS topic "+mockARN+" is 1024")
	require.Empty(t, m.requests)

	m.set("MaximumMessageSize", "2050")
	_, err = s.Send(t.Context(), 0, messages(body, body, body))
	require.NoError(t, err)
	require.ElementsMatch(t, []int{2, 1}, m.requests)
}

func TestHeadersKeepsAMessageWithinTenAttributes(t *testing.T) {
	client, m := new(mock).client(t), messages("ok")
	for _, name := range strings.Split("abcdefghij", "") {
		m[0].Headers = append(m[0].Headers, stream.Header{Key: name})
	}
	_, err := newSink(client, mockARN).Send(t.Context(), 0, m)
	servertest.RequirePermanent(t, err, "choose the headers to send with sns.Headers")
	_, err = newSink(client, mockARN, Headers("a")).Send(t.Context(), 0, m)
	require.NoError(t, err)
}

func TestLosingTheLastSubscriptionIsLoggedOnce(t *testing.T) {
	m, log := new(mock), &apptest.Log{}
	defer slog.SetDefault(slog.Default())
	slog.SetDefault(log.Logger())
	s := newSink(m.client(t), mockARN)
	s.CheckEvery = time.Nanosecond
	for _, step := range []struct {
		subscriptions string
		warnings      int
	}{{"1", 0}, {"0", 1}, {"0", 1}, {"2", 1}, {"0", 2}} {
		m.set("SubscriptionsConfirmed", step.subscriptions)
		_, err := s.Send(t.Context(), 0, messages("ok"))
		require.NoError(t, err)
		require.Len(t, log.Lines("no confirmed subscription"), step.warnings)
	}
}

func TestInvalidArguments(t *testing.T) {
	servertest.RequirePermanent(t, To(nil, mockARN, serde.String, serde.String).Check(t.Context()), "client is nil")
	servertest.RequirePermanent(t, To(new(mock).client(t), "orders", serde.String, serde.String).Check(t.Context()), "pass the ARN")
}
