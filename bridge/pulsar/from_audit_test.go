package pulsar

import (
	"fmt"
	"os"
	"runtime/debug"
	"strings"
	"testing"

	pulsargo "github.com/apache/pulsar-client-go/pulsar"
	"github.com/apache/pulsar-client-go/pulsar/log"
	"github.com/stretchr/testify/require"

	"github.com/weirstream/weir/bridge/internal/test/servertest"
	"github.com/weirstream/weir/internal/test/kit/kafkatest"
	"github.com/weirstream/weir/stream"
)

// readWithoutLog returns the next n values from a client whose log tells the source nothing. Those of rejected records begin with "!".
// Like Ingest, it reopens the source after an error.
func (d *driver) readWithoutLog(n int) (values []string) {
	d.source.audit = newAudit(nil)
	d.source.newClient = func(clientEvents) (pulsargo.Client, error) {
		return pulsargo.NewClient(pulsargo.ClientOptions{URL: d.URL(), Logger: log.DefaultNopLogger()})
	}
	kafkatest.Eventually(d.t, timeout, func() error {
		err := d.source.Open(d.t.Context(), d.position)
		for err == nil && len(values) < n {
			records, failure := d.step()
			for _, r := range records {
				if strings.Contains(fmt.Sprint(r.Context), "cause") {
					r.Value = append([]byte("!"), r.Value...)
				}
				values = append(values, string(r.Value))
			}
			err = failure
		}
		require.False(d.t, stream.IsPermanent(err), "%v", err)
		return err
	})
	return values
}

func chunksOf(size uint) pulsargo.ProducerOptions {
	return pulsargo.ProducerOptions{DisableBatching: true, EnableChunking: true, ChunkMaxMessageSize: size}
}

func TestOnlyTheTestedClientIsNotAudited(t *testing.T) {
	requirements, err := os.ReadFile("go.mod")
	require.NoError(t, err)
	require.Contains(t, string(requirements), clientModule+" "+testedClient+"\n", "review where the client drops entries")
	with := func(m debug.Module) *audit { return newAudit(&debug.BuildInfo{Deps: []*debug.Module{&m}}) }
	require.Nil(t, with(debug.Module{Path: clientModule, Version: testedClient}))
	require.NotNil(t, with(debug.Module{Path: clientModule, Version: "v1.0.0"}))
	require.NotNil(t, with(debug.Module{Path: clientModule, Version: testedClient, Replace: &debug.Module{Path: "../fork"}}))
	require.NotNil(t, with(debug.Module{Path: "other", Version: testedClient}))
}

func TestAuditRejectsEntriesThatTheLogDoesNotReport(t *testing.T) {
	d := newDriver(t, 0)
	d.open()
	d.close()
	encryption := &pulsargo.ProducerEncryptionInfo{Keys: []string{"name"}, KeyReader: mockCrypto{}, MessageCrypto: mockCrypto{}}
	d.publish(pulsargo.ProducerOptions{DisableBatching: true}, &pulsargo.ProducerMessage{Payload: []byte{}}) // no pin precedes it
	d.put("a")
	d.publish(pulsargo.ProducerOptions{DisableBatching: true, Encryption: encryption}, messagesOf("xy")...)
	d.put("b")
	require.Equal(t, []string{"!", "a", "!x", "!y", "b"}, d.readWithoutLog(5))
}

func TestAuditRecoversAChunkedMessageThatBeginsBeforeThePosition(t *testing.T) {
	d := newDriver(t, 0)
	d.publish(chunksOf(3), &pulsargo.ProducerMessage{Payload: []byte("onetwo")})
	d.put("a")
	d.admin("POST", "/subscription/"+subscription+"/skip/1", "")
	d.open()
	require.Equal(t, []string{"onetwo", "a"}, d.readWithoutLog(2))
}

func TestAuditContinuesInTheNextBatch(t *testing.T) {
	d, value := newDriver(t, 0), strings.Repeat("x", maxAuditReads*2/3)
	for range 2 {
		d.publish(chunksOf(1), &pulsargo.ProducerMessage{Payload: []byte(value)})
	}
	d.open()
	d.source.audit = newAudit(nil)
	for len(d.source.unread) < 2 {
		more, err := d.source.receiver.take(t.Context(), d.source.nextWatch)
		require.NoError(t, err)
		require.NotEmpty(t, more)
		d.source.unread = append(d.source.unread, more...)
	}
	require.Equal(t, value, valuesOf(d.read(1)))
	require.Contains(t, string(d.position), fmt.Sprintf(`"entry":%d,`, maxAuditReads+1))
	require.Equal(t, value, valuesOf(d.read(1)))
}

func TestAuditDoesNotPassAnEntryThatItCannotRead(t *testing.T) {
	d, options, value := newDriver(t, 0), chunksOf(8), "a compressed message"
	options.CompressionType = pulsargo.ZSTD
	d.publish(options, &pulsargo.ProducerMessage{Payload: []byte(value)})
	d.open()
	d.source.audit = newAudit(nil)
	_, err := d.step()
	servertest.RequireTransient(t, err, "build with "+clientModule)
	d.open()
	require.Equal(t, value, valuesOf(d.read(1)))
}
