package realistic

import (
	"bytes"
	"encoding/binary"
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/internal/test/kit/kafkatest"
)

type testOrder struct {
	ID, Customer string
	Items        []struct{ Quantity, Cents int64 }
}

func (o testOrder) total() (cents int64) {
	for _, it := range o.Items {
		cents += it.Quantity * it.Cents
	}
	return cents
}

// referenceOutput computes a JSON workload's output from the records in its input topics.
func referenceOutput(t *testing.T, name string, read func(topic string) []*kgo.Record) (out []*kgo.Record) {
	others := map[string][]byte{}
	if topic := map[string]string{"enrich": customersTopic, "join": paymentsTopic}[name]; topic != "" {
		for _, r := range read(topic) {
			others[string(r.Key)] = r.Value
		}
	}
	counts, totals := map[string]int{}, map[string]int64{}
	for _, r := range read(ordersTopic) {
		var o testOrder
		require.NoError(t, json.Unmarshal(r.Value, &o))
		key, other := string(r.Key), others[string(r.Key)]
		switch {
		case name == "map":
			out = append(out, kgo.KeyStringRecord(key, strings.Replace(string(r.Value), `"total":0`, fmt.Sprint(`"total":`, o.total()), 1)))
		case name == "aggregate":
			key = string(binary.BigEndian.AppendUint64([]byte(o.Customer), uint64(r.Timestamp.Truncate(time.Minute).UnixMilli())))
			counts[key]++
			totals[key] += o.total()
			out = append(out, kgo.KeyStringRecord(key, fmt.Sprintf(`{"orders":%d,"total":%d}`, counts[key], totals[key])))
		case name == "enrich":
			out = append(out, kgo.KeyStringRecord(key, fmt.Sprintf(`{"order":%s,"customer":%s}`, r.Value, other)))
		case other != nil:
			out = append(out, kgo.KeyStringRecord(key, fmt.Sprintf(`{"order":%s,"payment":%s}`, r.Value, other)))
		}
	}
	return out
}

func TestVerifiersRejectWrongMissingAndDuplicateOutput(t *testing.T) {
	faults := map[string]struct {
		last func(r kgo.Record) []kgo.Record // replaces the last output record
		want error
	}{
		"correct":   {func(r kgo.Record) []kgo.Record { return []kgo.Record{r} }, nil},
		"missing":   {func(kgo.Record) []kgo.Record { return nil }, errMissing},
		"duplicate": {func(r kgo.Record) []kgo.Record { return []kgo.Record{r, r} }, errDuplicate},
		"wrong-key": {func(r kgo.Record) []kgo.Record { return []kgo.Record{{Key: r.Key[1:], Value: r.Value}} }, errWrong},
		"wrong-value": {func(r kgo.Record) []kgo.Record {
			return []kgo.Record{{Key: r.Key, Value: bytes.Replace(r.Value, []byte(`"total":`), []byte(`"total":1`), 1)}}
		}, errWrong},
	}
	for _, w := range workloads[:4] {
		t.Run(w.name, func(t *testing.T) {
			addrs := kafkatest.Fake(t, kfake.NumBrokers(3)).ListenAddrs()
			in := newInput(w, settings{warmUp: 1000}, []string{warmUpLoad})
			s, err := newSender(addrs, "test", w.topics)
			require.NoError(t, err)
			defer s.close()
			for _, topic := range w.topics {
				kafkatest.CreateTopic(t, addrs, "test."+topic, partitions, nil)
			}
			for _, p := range in.phases {
				require.NoError(t, s.hold(t.Context(), p))
				require.NoError(t, s.release(t.Context()))
			}
			correct := referenceOutput(t, w.name, func(topic string) []*kgo.Record {
				return slices.Concat(kafkatest.ReadAll(t, addrs, "test."+topic, kgo.ReadCommitted())...)
			})
			for name, fault := range faults {
				var records []*kgo.Record
				for _, r := range correct[:len(correct)-1] {
					records = append(records, &kgo.Record{Topic: "test." + name, Key: r.Key, Value: r.Value})
				}
				for _, r := range fault.last(*correct[len(correct)-1]) {
					records = append(records, &kgo.Record{Topic: "test." + name, Key: r.Key, Value: r.Value})
				}
				kafkatest.CreateTopic(t, addrs, "test."+name, partitions, nil)
				reader, err := newOutputReader(addrs, "test."+name, in.verifier())
				require.NoError(t, err)
				reader.begin(in.phases[len(in.phases)-1], time.Time{}, 0)
				kafkatest.Produce(t, addrs, append(records, s.everyPartition(endKey, name)...)...)
				err = reader.awaitEnd(t.Context())
				reader.close()
				require.ErrorIs(t, err, fault.want, name)
			}
		})
	}
}

func TestRevenueVerifierChecksTheTotalAtTheEndOfEachLoad(t *testing.T) {
	expected := newAggregateSource(jsonFormat)
	for n, cents := range []int64{10, 20, 40} {
		expected.expect(int32(n), []byte("c"), 0, cents)
	}
	check := func(value string, end int32) ([]int32, error) {
		return expected.verifier()([]byte("c\x00\x00\x00\x00\x00\x00\x00\x00"), []byte(value), end)
	}
	inputs, err := check(`{"orders":2,"total":50}`, 3)
	require.NoError(t, err, "the repartition topic may reorder the inputs")
	require.Equal(t, []int32{0, 1}, inputs)
	_, err = check(`{"orders":2,"total":50}`, 2)
	require.ErrorIs(t, err, errWrong)
	_, err = check(`{"orders":3,"total":70}`, 2)
	require.ErrorIs(t, err, errWrong, "the third order has not been sent")
	_, err = check(`{"orders":4,"total":80}`, 3)
	require.ErrorIs(t, err, errWrong)
}

func TestRevenueDecodersRejectTruncatedAndExtendedValues(t *testing.T) {
	for value, f := range map[string]format{
		`{"orders":3,"total":300}`:                         jsonFormat,
		"\x00\x00\x00\x00\x02\x06\xd8\x04":                 avroFormat,
		"\x00\x00\x00\x00\x02\x02\x04\x08\x03\x10\xac\x02": protobufFormat,
	} {
		orders, total, ok := f.revenue([]byte(value))
		require.Equal(t, []any{int64(3), int64(300), true}, []any{orders, total, ok})
		for size := range len(value) + 2 {
			_, _, ok := f.revenue([]byte(value + "\x00")[:size])
			require.Equal(t, size == len(value), ok, "%d bytes of %q", size, value)
		}
	}
}
