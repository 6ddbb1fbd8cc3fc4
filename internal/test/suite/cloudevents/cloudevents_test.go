// Package cloudevents checks package event against the Kafka binding of the CloudEvents SDK.
//
//weir:integration
package cloudevents

import (
	"testing"
	"time"

	"github.com/IBM/sarama"
	kafka "github.com/cloudevents/sdk-go/protocol/kafka_sarama/v2"
	"github.com/cloudevents/sdk-go/v2/binding"
	sdk "github.com/cloudevents/sdk-go/v2/event"
	"github.com/stretchr/testify/require"

	"github.com/weirstream/weir/event"
	"github.com/weirstream/weir/internal/test/kit/tier"
	"github.com/weirstream/weir/stream"
)

func TestMain(m *testing.M) {
	tier.IntegrationPackage()
	m.Run()
}

const reason = "compiles the CloudEvents SDK and Sarama"

var full = event.Meta{
	ID: "e1", Type: "com.example.paid", Source: "https://example.com/shop?a=b", Tenant: "acme", Aggregate: "order", AggregateID: "7/ü %41",
	Correlation: "c1", Causation: "c2", Version: 1 << 40, Schema: 3, Time: time.Date(2026, 1, 2, 3, 4, 5, 6, time.UTC),
}

// receive decodes and validates a record as a consumer that uses the SDK does.
func receive(t *testing.T, h stream.Headers) *sdk.Event {
	record := &sarama.ConsumerMessage{Value: []byte(`{"cents":5}`)}
	for _, header := range h.With("content-type", []byte("application/json")) {
		record.Headers = append(record.Headers, &sarama.RecordHeader{Key: []byte(header.Key), Value: header.Value})
	}
	message := kafka.NewMessageFromConsumerMessage(record)
	require.Equal(t, binding.EncodingBinary, message.ReadEncoding())
	e, err := binding.ToEvent(t.Context(), message)
	require.NoError(t, err)
	require.NoError(t, e.Validate())
	return e
}

// send returns the headers of the record that a producer that uses the SDK writes.
func send(t *testing.T, e *sdk.Event) (h stream.Headers) {
	require.NoError(t, e.Validate())
	var record sarama.ProducerMessage
	require.NoError(t, kafka.WriteProducerMessage(binding.WithForceBinary(t.Context()), binding.ToMessage(e), &record))
	for _, header := range record.Headers {
		h = h.With(string(header.Key), header.Value)
	}
	return h
}

func TestSDKReadsWeirHeaders(t *testing.T) {
	tier.Integration(t, reason)
	e := receive(t, full.CloudEvents())
	require.Equal(t, []string{"1.0", full.ID, full.Type, full.Source, full.AggregateID},
		[]string{e.SpecVersion(), e.ID(), e.Type(), e.Source(), e.Subject()})
	require.True(t, full.Time.Equal(e.Time()))
	require.Subset(t, e.Extensions(), map[string]any{ // the SDK adds the topic, partition and offset
		"tenant": "acme", "aggregate": "order", "aggregateversion": "1099511627776", "correlationid": "c1", "causationid": "c2",
		"schemaversion": "3",
	})
}

func TestWeirReadsSDKHeaders(t *testing.T) {
	tier.Integration(t, reason)
	e := sdk.New()
	e.SetID("e1")
	e.SetType("paid")
	e.SetSource("/shop")
	e.SetSubject("7")
	e.SetTime(full.Time.In(time.FixedZone("", 3600)))
	e.SetDataSchema("https://example.com/paid.json")
	e.SetExtension("aggregateversion", 12)
	e.SetExtension("unrelated", true)
	require.NoError(t, e.SetData(sdk.ApplicationJSON, map[string]int{"cents": 5}))
	m, err := event.Read(send(t, &e))
	require.NoError(t, err)
	require.Equal(t, event.Meta{ID: "e1", Type: "paid", Source: "/shop", AggregateID: "7", Version: 12, Time: full.Time}, m)
}

func TestEnvelopeSurvivesForwardingByTheSDK(t *testing.T) {
	tier.Integration(t, reason)
	for _, want := range []event.Meta{full, {ID: "only"}, full.Child("charge", 1)} {
		got, err := event.Read(send(t, receive(t, want.CloudEvents())))
		require.NoError(t, err)
		require.Equal(t, want, got)
	}
}
