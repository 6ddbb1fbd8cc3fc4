package kafka_test

import (
	"context"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"net/http/httptest"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sasl/scram"

	"github.com/weirstream/weir/bridge/internal/test/servertest"
	"github.com/weirstream/weir/bridge/kafka"
	"github.com/weirstream/weir/internal/test/kit/apptest"
	"github.com/weirstream/weir/internal/test/kit/kafkatest"
	"github.com/weirstream/weir/serde"
	"github.com/weirstream/weir/stream"
)

// export copies the topic of s to target.
func (s *site) export(target stream.Database[[]byte, []byte]) *apptest.Run {
	top := stream.New("export")
	top.Stream(stream.NewTopic(topic, serde.Bytes, serde.Bytes)).Into("other", target)
	app, err := top.Build(s.config(""))
	require.NoError(s.t, err)
	return apptest.Start(s.t, app.Run)
}

func to(other kafka.Cluster) stream.Database[[]byte, []byte] {
	return kafka.To(other, topic, serde.Bytes, serde.Bytes)
}

func TestToKeepsRecords(t *testing.T) {
	t.Parallel()
	other, own := newSite(t, 1, nil), newSite(t, 1, nil)
	require.NoError(t, own.client.ProduceSync(t.Context(), append(varied(), kgo.StringRecord("end"))...).FirstErr())
	own.export(to(other.Cluster))
	other.await("\x00end")
	copies, ids := other.records()[0][:3], map[string]bool{}
	for _, r := range copies {
		ids[string(stream.Headers(r.Headers).Get("weir-message-id"))] = true
		r.Headers = r.Headers[:len(r.Headers)-1]
	}
	require.Len(t, ids, 3)
	require.Equal(t, content(own.records()[0][:3]), content(copies))
}

func TestToKeepsTheOrderOfRecordsWithoutKeys(t *testing.T) {
	t.Parallel()
	other, own := newSite(t, 3, nil), newSite(t, 3, nil)
	own.put(0, "a", "b", "c")
	own.put(2, "x", "y", "z")
	own.export(to(other.Cluster))
	other.await("abc", "", "xyz")
}

func TestToWritesNothingAfterARecordThatIsTooLarge(t *testing.T) {
	t.Parallel()
	other, own := newSite(t, 1, map[string]string{"max.message.bytes": "2000"}), newSite(t, 1, nil)
	large, target := strings.Repeat("x", 2000), to(other.Cluster)
	own.put(0, "a", "b", large, "c")
	require.ErrorContains(t, own.export(target).Wait(), "check the topic's max.message.bytes (taken to be 2000)")
	other.await("ab")

	_, err := other.admin.AlterTopicConfigs(t.Context(), []kadm.AlterConfig{{Name: "max.message.bytes", Value: new("9000")}}, topic)
	require.NoError(t, err)
	own.export(target) // its idle producers have the old limit
	other.await("ab" + large + "c")
}

//weir:race
func TestToWritesNothingAfterARecordThatTheBrokerRejects(t *testing.T) {
	t.Parallel()
	name, brokers := "bridge-kafka-"+rand.Text(), kafkatest.Shared(t).Addrs()
	kafkatest.CreateTopic(t, brokers, name, 1, map[string]string{"cleanup.policy": "compact", "max.message.bytes": "2000"})
	own := newSite(t, 1, nil)
	var records []*kgo.Record
	for i := range 300 { // many batches of the other cluster
		records = append(records, kgo.KeyStringRecord(strconv.Itoa(i), rand.Text()))
	}
	records[100].Key = nil
	require.NoError(t, own.client.ProduceSync(t.Context(), records...).FirstErr())
	require.ErrorContains(t, own.export(kafka.To(kafka.Cluster{Brokers: brokers}, name, serde.Bytes, serde.Bytes)).Wait(), "INVALID_RECORD")
	written := kafkatest.ReadAll(t, brokers, name, kgo.ReadCommitted())[0]
	require.True(t, slices.EqualFunc(records[:100], written, func(a, b *kgo.Record) bool { return string(a.Key) == string(b.Key) }),
		"%d records were written", len(written))
}

func TestToChecksTheTopic(t *testing.T) {
	t.Parallel()
	other := newSite(t, 1, nil)
	require.NoError(t, to(other.Cluster).Check(t.Context()))
	servertest.RequirePermanent(t, kafka.To(other.Cluster, "missing", serde.Bytes, serde.Bytes).Check(t.Context()), "create the topic")
	servertest.RequirePermanent(t, to(kafka.Cluster{}).Check(t.Context()), "Cluster.Brokers must not be empty")
}

func TestOtherClusterHasItsOwnTLSAndSASL(t *testing.T) {
	t.Parallel()
	issuer := httptest.NewTLSServer(nil) // only for its certificate, which is valid for 127.0.0.1
	issuer.Close()
	roots := x509.NewCertPool()
	roots.AddCert(issuer.Certificate())
	brokers := kafkatest.Fake(t, kfake.SeedTopics(1, topic), kfake.TLS(&tls.Config{Certificates: issuer.TLS.Certificates}),
		kfake.EnableSASL(), kfake.Superuser("SCRAM-SHA-512", "bridge", "secret")).ListenAddrs()
	as := func(user string) kafka.Cluster {
		return kafka.Cluster{Brokers: brokers, Client: []kgo.Opt{
			kgo.DialTLSConfig(&tls.Config{RootCAs: roots}), kgo.SASL(scram.Auth{User: user, Pass: "secret"}.AsSha512Mechanism()),
		}}
	}
	first, last := newSite(t, 1, nil), newSite(t, 1, nil)
	first.put(0, "a", "b")
	first.export(to(as("bridge")))
	apptest.Start(t, func(ctx context.Context) error {
		return stream.Ingest(ctx, last.config("app"), kafka.From(as("bridge"), topic, topic))
	})
	last.await("ab")
}

func TestToKeepsNullKeysOfAnyTypeAndRejectsTimesThatOverflow(t *testing.T) {
	t.Parallel()
	other, own, zero := newSite(t, 1, nil), newSite(t, 1, nil), make([]byte, 8)
	records := []*kgo.Record{kgo.StringRecord("2020"), {Key: zero, Value: []byte("2021")}, kgo.StringRecord("2600")}
	require.NoError(t, own.client.ProduceSync(t.Context(), records...).FirstErr())
	years := stream.NewTopic(topic, serde.Int64, serde.JSON[int]()).
		Timestamps(func(year int) time.Time { return time.Date(year, 1, 1, 0, 0, 0, 0, time.UTC) })
	top := stream.New("export")
	top.Stream(years).Into("other", kafka.To(other.Cluster, topic, serde.Int64, serde.JSON[int]()))
	app, err := top.Build(own.config(""))
	require.NoError(t, err)
	require.ErrorContains(t, apptest.Start(t, app.Run).Wait(), "must be between 1970 and 2262")
	keys := map[string][]byte{}
	for _, r := range other.records()[0] {
		keys[string(r.Value)] = r.Key
	}
	require.Equal(t, map[string][]byte{"2020": nil, "2021": zero}, keys)
}

func TestToCompressesOnlyOnRequest(t *testing.T) {
	t.Parallel()
	for want, opts := range map[kgo.CompressionCodecType][]kgo.Opt{
		kgo.CodecNone: nil, kgo.CodecGzip: {kgo.ProducerBatchCompression(kgo.GzipCompression())},
	} {
		other, own, value := newSite(t, 1, nil), newSite(t, 1, nil), strings.Repeat("x", 2000)
		other.Client = opts
		own.put(0, value)
		own.export(to(other.Cluster))
		other.await(value)
		require.EqualValues(t, want, other.records()[0][0].Attrs.CompressionType())
	}
}
