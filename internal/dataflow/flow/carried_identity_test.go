package flow

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"
)

func TestCarriedIdentityIsFixedAndValidInOneTopic(t *testing.T) {
	c := Context{Env: &Env{App: "shop"}, Source: &kgo.Record{Topic: "in", Offset: 7, Timestamp: time.UnixMilli(9)}}
	headers := append([]kgo.RecordHeader{{Key: CarriedHeader}}, c.WithIdentity(&IdempotencyScheme{Carrier: "a"})...)
	c.Source = &kgo.Record{Topic: "shop-a-repartition", Offset: 3, Headers: headers}
	require.Equal(t, "cc9fcde2f549cea2253a32471c4e0b76", c.CarriedIdentity())
	key, err := c.IdempotencyKey(&IdempotencyScheme{Operator: "pay"})
	require.NoError(t, err)
	require.Equal(t, "c4da38ad-f7df-8a80-a218-12be58b222c6", key)

	c.Source.Topic = "shop-b-repartition" // version 4587dafa has forwarded the header
	require.Empty(t, c.CarriedIdentity())
	require.Empty(t, c.WithIdentity(&IdempotencyScheme{Carrier: "c"}))
}

func TestRecordThatIsRedrivenToAnotherPartitionKeepsItsID(t *testing.T) {
	place := PlaceOf("in", 1, 7, 9)
	r := &kgo.Record{Topic: "in", Partition: 3, Headers: []kgo.RecordHeader{{Key: HeaderOrigin, Value: []byte(place)}}}
	require.Equal(t, place, idOf(r, ""))
}
