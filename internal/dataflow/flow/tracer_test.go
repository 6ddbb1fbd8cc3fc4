package flow

import (
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"
	"go.opentelemetry.io/otel"
	sdk "go.opentelemetry.io/otel/sdk/trace"
	"go.opentelemetry.io/otel/sdk/trace/tracetest"
	"go.opentelemetry.io/otel/trace/noop"
)

const (
	spanA = "00-0af7651916cd43dd8448eb211c80319c-00000000000000aa-01"
	spanB = "00-0af7651916cd43dd8448eb211c80319d-00000000000000bb-01"
)

func TestTracerIsNilWithoutProvider(t *testing.T) {
	require.Nil(t, NewTracer(nil, "app"))
	require.Nil(t, NewTracer(noop.NewTracerProvider(), "app"))
	require.Nil(t, NewTracer(otel.GetTracerProvider(), "app"), "the global provider is unset")
}

func TestUntracedRecordsDoNotAllocate(t *testing.T) {
	exporter := tracetest.NewInMemoryExporter()
	on := NewTracer(sdk.NewTracerProvider(sdk.WithSyncer(exporter)), "app")
	for _, c := range []struct {
		tracer *Tracer
		record kgo.Record
	}{
		{nil, kgo.Record{Headers: headers("id:1 span:" + spanA)}},
		{on, kgo.Record{Headers: headers("id:1 x:2")}},
		{on, kgo.Record{}},
	} {
		require.Zero(t, testing.AllocsPerRun(100, func() {
			if c.tracer.Process(&c.record) != nil {
				t.Error("unexpected span")
			}
			c.tracer.Create("out", 0, c.record.Headers)
		}))
	}
	require.Empty(t, exporter.GetSpans(), "NewTracer's probe span must not be exported")
}

// If an aggregate's last input was not traced, its span starts a new trace with links to the earlier inputs.
func TestSpanWithOnlyLinksStartsTrace(t *testing.T) {
	exporter := tracetest.NewInMemoryExporter()
	tracer := NewTracer(sdk.NewTracerProvider(sdk.WithSyncer(exporter)), "app")
	got := tracer.Create("out", 2, headers("id:1 link:"+spanA+" link:"+spanB+" link:broken x:3"))
	made := exporter.GetSpans()
	require.Len(t, made, 1)
	require.False(t, made[0].Parent.IsValid())
	require.Len(t, made[0].Links, 2)
	require.Equal(t, "00000000000000bb", made[0].Links[1].SpanContext.SpanID().String())
	id := made[0].SpanContext
	require.Equal(t, headers("id:1 x:3 span:00-"+id.TraceID().String()+"-"+id.SpanID().String()+"-01"), got)
}
