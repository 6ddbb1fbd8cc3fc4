package eventbridge

import (
	"context"
	"crypto/rand"
	"encoding/json"
	"errors"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	awsevents "github.com/aws/aws-sdk-go-v2/service/eventbridge"
	"github.com/aws/aws-sdk-go-v2/service/eventbridge/types"
	"github.com/stretchr/testify/require"

	"github.com/weirstream/weir/bridge/internal/mapping"
	"github.com/weirstream/weir/bridge/internal/test/awstest"
	"github.com/weirstream/weir/bridge/internal/test/servertest"
	"github.com/weirstream/weir/bridge/sqs"
	"github.com/weirstream/weir/internal/test/kit/conformance"
	"github.com/weirstream/weir/serde"
	"github.com/weirstream/weir/stream"
)

func TestMain(m *testing.M) {
	defer awstest.CloseShared()
	m.Run()
}

func busNamed(name string) Bus { return Bus{Name: name, Source: "shop", DetailType: "Order"} }

// A rule delivers the events of a new bus of the emulator to a queue.
type rule struct {
	awstest.Gated
	queue  awstest.Queue
	client *awsevents.Client
	bus    string
}

func newRule(t *testing.T) rule {
	r := rule{client: awsevents.NewFromConfig(awstest.Config(awstest.Shared(t).Address())), bus: rand.Text()}
	queue, queueErr := awstest.Shared(t).NewQueue(t.Context(), "")
	_, busErr := r.client.CreateEventBus(t.Context(), &awsevents.CreateEventBusInput{Name: &r.bus})
	_, ruleErr := r.client.PutRule(t.Context(),
		&awsevents.PutRuleInput{Name: &r.bus, EventBusName: &r.bus, EventPattern: new(`{"source":["shop"]}`)})
	_, targetErr := r.client.PutTargets(t.Context(),
		&awsevents.PutTargetsInput{Rule: &r.bus, EventBusName: &r.bus, Targets: []types.Target{{Id: new("queue"), Arn: &queue.ARN}}})
	require.NoError(t, errors.Join(queueErr, busErr, ruleErr, targetErr))
	r.queue, r.Gated = queue, awstest.NewGated(t, r.bus)
	return r
}

func (r rule) Receive(ctx context.Context) ([]conformance.Message, error) {
	messages, err := r.queue.Receive(ctx)
	for i, m := range messages {
		var event struct {
			Detail struct {
				Key     string
				Headers map[string]string
				Value   []byte
			}
		}
		err = errors.Join(err, json.Unmarshal(m.Value, &event))
		d := event.Detail
		messages[i] = conformance.Message{Key: d.Key, Value: d.Value, ID: d.Headers["event-id"], Headers: d.Headers}
	}
	return messages, err
}

func TestSinkConformance(t *testing.T) {
	conformance.TestSink(t, conformance.Sink{
		Backlog: awstest.Backlog,
		Setup:   func(t *testing.T) conformance.Receiver { return newRule(t) },
		Connect: func(_ context.Context, address string) (stream.Database[string, []byte], error) {
			config, bus := awstest.Unpack(address)
			return To(awsevents.NewFromConfig(config), busNamed(bus), serde.String, serde.JSON[[]byte]()), nil
		},
		Unacceptable: []conformance.Message{{Key: "too-large-in-base64", Value: make([]byte, 800_000)}},
	})
}

func message(t *testing.T, r stream.Record[string, string]) mapping.Message {
	r.Time = time.UnixMilli(1_700_000_000_123)
	m, err := mapping.Encoder[string, string]{Keys: serde.String, Values: serde.String}.Message(r, "id")
	require.NoError(t, err)
	return m
}

func values(t *testing.T, all ...string) (messages []mapping.Message) {
	for _, value := range all {
		messages = append(messages, message(t, stream.Record[string, string]{Value: value}))
	}
	return messages
}

// The manual tells how to read a bus through a queue.
func TestEventsReachTheSQSSource(t *testing.T) {
	r := newRule(t)
	headers := stream.Headers{{Key: "event-type", Value: []byte("Paid")}}
	order := stream.Record[string, string]{Key: "o1", Value: `{"cents":5}`, Headers: headers}
	_, err := newSink(r.client, busNamed(r.bus), DetailTypeHeader("event-type")).Send(t.Context(), 0, []mapping.Message{message(t, order)})
	require.NoError(t, err)

	source := sqs.From(r.queue.Client, r.queue.URL, "topic")
	require.NoError(t, source.Open(t.Context(), nil))
	defer source.Close()
	records, _, err := source.Next(t.Context())
	require.NoError(t, err)
	var event map[string]json.RawMessage
	require.NoError(t, json.Unmarshal(records[0].Value, &event))
	require.Equal(t, `"Paid" "2023-11-14T22:13:20Z"`, string(event["detail-type"])+" "+string(event["time"]))
	require.JSONEq(t, `{"id":"id","key":"o1","timestamp":1700000000123,"headers":{"event-id":"id","event-type":"Paid"},"value":{"cents":5}}`,
		string(event["detail"]))
}

func TestDetail(t *testing.T) {
	type record = stream.Record[string, string]
	const common = `"timestamp":1700000000123,"headers":{"event-id":"id"}`
	wrapped, bare := newSink(nil, busNamed("bus"), DetailTypeHeader("type")).Service, newSink(nil, busNamed("bus"), Bare()).Service
	for want, r := range map[string]record{
		`{"id":"id",` + common + `,"value":[12345678901234567891,"<"]}`:                   {Value: ` [12345678901234567891, "<"]`},
		`{"id":"id","key":"weir-base64:/w==",` + common + `,"value":null,"deleted":true}`: {Key: "\xff", Deleted: true},
	} {
		e, err := wrapped.Entry(message(t, r), 0)
		require.NoError(t, err)
		require.Equal(t, []string{want, "Order"}, []string{*e.Content.Detail, *e.Content.DetailType})
		require.Equal(t, 14+len("shop"+"Order"+want), e.Size)
		_, err = bare.Entry(message(t, r), 0)
		require.ErrorContains(t, err, "cannot be sent with the option Bare")
	}
	e, err := bare.Entry(message(t, record{Key: "k", Value: ` {"a":1}`}), 0)
	require.NoError(t, err)
	require.Equal(t, ` {"a":1}`, *e.Content.Detail)

	for _, c := range []struct {
		text string
		record
	}{
		{"not JSON", record{}}, {"not JSON", record{Value: `1,"id":"forged"`}}, {"not JSON", record{Value: "\"\xff\""}},
		{"not UTF-8", record{Value: "1", Headers: stream.Headers{{Key: "\xff"}}}},
		{"1 to 128", record{Value: "1", Headers: stream.Headers{{Key: "type", Value: []byte(strings.Repeat("t", 129))}}}},
	} {
		_, err := wrapped.Entry(message(t, c.record), 0)
		require.ErrorContains(t, err, c.text)
	}
}

// A mock responds as the emulator never does; like AWS, it accepts events for a bus that does not exist. The value of each event is the
// outcome that it gets: "ok", "omit", "blank", "413", an error code, or "all:" and the error code of the whole request.
type mock struct {
	isDeleted atomic.Bool
	events    atomic.Int64
}

func (m *mock) client(t *testing.T) *awsevents.Client {
	server := httptest.NewServer(m)
	t.Cleanup(server.Close)
	return awsevents.NewFromConfig(awstest.Config(server.Listener.Addr().String()), func(o *awsevents.Options) { o.RetryMaxAttempts = 1 })
}

func (m *mock) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	fail := func(code string) { http.Error(w, `{"__type":"`+code+`"}`, http.StatusBadRequest) }
	if strings.HasSuffix(r.Header.Get("X-Amz-Target"), "DescribeEventBus") && m.isDeleted.Load() {
		fail("ResourceNotFoundException")
		return
	}
	var request struct{ Entries []struct{ Detail string } }
	_ = json.NewDecoder(r.Body).Decode(&request) // a wrong request fails the test by its results
	var results []map[string]string
	for _, e := range request.Entries {
		var detail struct{ Value string }
		_ = json.Unmarshal([]byte(e.Detail), &detail)
		m.events.Add(1)
		switch code, isAll := strings.CutPrefix(detail.Value, "all:"); {
		case isAll:
			fail(code)
			return
		case code == "413":
			w.WriteHeader(http.StatusRequestEntityTooLarge)
			return
		case code == "ok":
			results = append(results, map[string]string{"EventId": "1"})
		case code == "blank":
			results = append(results, map[string]string{})
		case code != "omit":
			results = append(results, map[string]string{"ErrorCode": code})
		}
	}
	_ = json.NewEncoder(w).Encode(map[string]any{"Entries": results})
}

func TestOnlyErrorsOfContentBlameAnEvent(t *testing.T) {
	s := newSink(new(mock).client(t), busNamed("bus"))
	for code, check := range map[string]func(*testing.T, error, string){
		"MalformedDetail": servertest.RequirePermanent, "ValidationException": servertest.RequirePermanent,
		"ThrottlingException": servertest.RequireTransient, "AccessDeniedException": servertest.RequireTransient,
	} {
		accepted, err := s.Send(t.Context(), 0, values(t, `"ok"`, `"`+code+`"`, `"ok"`))
		check(t, err, code)
		require.Equal(t, []bool{true, false, true}, accepted)
		accepted, err = s.Send(t.Context(), 0, values(t, `"ok"`, `"all:`+code+`"`))
		check(t, err, code)
		require.Equal(t, []bool{false, false}, accepted)
	}
	_, err := s.Send(t.Context(), 0, values(t, `"413"`))
	servertest.RequirePermanent(t, err, "413")
	for value, want := range map[string][]bool{`"omit"`: {false, false}, `"blank"`: {false, true}} {
		accepted, err := s.Send(t.Context(), 0, values(t, value, `"ok"`))
		servertest.RequireTransient(t, err, "MissingResult")
		require.Equal(t, want, accepted)
	}
}

func TestNothingIsSentToADeletedBus(t *testing.T) {
	m := new(mock)
	s := newSink(m.client(t), busNamed("bus"))
	require.Equal(t, 10*time.Second, s.CheckEvery)
	s.CheckEvery = time.Nanosecond
	require.NoError(t, s.Check(t.Context()))

	m.isDeleted.Store(true)
	_, err := s.Send(t.Context(), 0, values(t, `"ok"`))
	servertest.RequireTransient(t, err, "create the bus") // the record is not at fault
	servertest.RequirePermanent(t, s.Check(t.Context()), "create the bus")
	require.Zero(t, m.events.Load())

	m.isDeleted.Store(false)
	_, err = s.Send(t.Context(), 0, values(t, `"ok"`))
	require.NoError(t, err)
}

func TestInvalidArguments(t *testing.T) {
	client := new(mock).client(t)
	servertest.RequirePermanent(t, To(nil, busNamed("bus"), serde.String, serde.String).Check(t.Context()), "client is nil")
	for text, bus := range map[string]Bus{
		"Bus.Name": busNamed(""), "Bus.Source": {Name: "bus", Source: "aws.s3", DetailType: "t"}, "Bus.DetailType": {Name: "bus", Source: "s"},
	} {
		servertest.RequirePermanent(t, To(client, bus, serde.String, serde.String).Check(t.Context()), text)
	}
}
