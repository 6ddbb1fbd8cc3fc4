//weir:integration
package pulsar

import (
	"context"
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"strings"
	"testing"
	"time"

	pulsargo "github.com/apache/pulsar-client-go/pulsar"
	"github.com/apache/pulsar-client-go/pulsar/log"
	"github.com/stretchr/testify/require"

	"github.com/weirstream/weir/bridge/internal/test/pulsartest"
	"github.com/weirstream/weir/internal/test/kit/kafkatest"
	"github.com/weirstream/weir/internal/test/kit/tier"
)

const (
	timeout      = 3 * time.Minute
	subscription = "weir"
)

func TestMain(m *testing.M) {
	tier.IntegrationPackage()
	code := m.Run()
	pulsartest.CloseShared()
	os.Exit(code)
}

// A testTopic is a new topic on the shared broker, with a plain client.
type testTopic struct {
	*pulsartest.Server
	t       *testing.T
	name    string
	cluster Cluster
	client  pulsargo.Client
}

// newTopic creates a topic with the subscription. With 0 partitions, it is not partitioned.
func newTopic(t *testing.T, partitions int) *testTopic {
	s := pulsartest.Shared(t)
	client, err := pulsargo.NewClient(pulsargo.ClientOptions{URL: s.URL(), Logger: log.DefaultNopLogger(), OperationTimeout: timeout})
	require.NoError(t, err)
	t.Cleanup(client.Close)
	topic := &testTopic{Server: s, t: t, name: rand.Text(), cluster: clusterAt(s.URL(), s.AdminURL()), client: client}
	if partitions == 0 {
		topic.admin("PUT", "", "")
	} else {
		topic.admin("PUT", "/partitions", fmt.Sprint(partitions))
	}
	topic.admin("PUT", "/subscription/"+subscription, "")
	return topic
}

func clusterAt(url, adminURL string) Cluster {
	return Cluster{Client: pulsargo.ClientOptions{URL: url}, AdminURL: adminURL}
}

func (o *testTopic) admin(method, path, content string) string {
	o.t.Helper()
	response, err := o.Admin(method, o.name+path, content)
	require.NoError(o.t, err)
	return response
}

// publish sends messages with a new producer. They form one batch per partition, unless options say otherwise.
func (o *testTopic) publish(options pulsargo.ProducerOptions, messages ...*pulsargo.ProducerMessage) {
	o.t.Helper()
	options.Topic, options.BatchingMaxPublishDelay, options.SendTimeout = o.name+options.Topic, never, timeout
	options.MaxPendingMessages = len(messages) + 100
	var p pulsargo.Producer
	kafkatest.Eventually(o.t, timeout, func() (err error) { // the client drops its connection while a topic is being loaded
		p, err = o.client.CreateProducer(options)
		return err
	})
	defer p.Close()
	errs := make(chan error, len(messages))
	for _, m := range messages {
		p.SendAsync(o.t.Context(), m, func(_ pulsargo.MessageID, _ *pulsargo.ProducerMessage, err error) { errs <- err })
	}
	require.NoError(o.t, p.FlushWithCtx(o.t.Context()))
	for range messages {
		require.NoError(o.t, <-errs)
	}
}

// put sends each letter in an entry of its own.
func (o *testTopic) put(letters string) {
	o.t.Helper()
	o.publish(pulsargo.ProducerOptions{DisableBatching: true}, messagesOf(letters)...)
}

func messagesOf(letters string) (messages []*pulsargo.ProducerMessage) {
	for letter := range strings.SplitSeq(letters, "") {
		messages = append(messages, &pulsargo.ProducerMessage{Payload: []byte(letter)})
	}
	return messages
}

// stored returns the topic's messages.
func (o *testTopic) stored() (messages []pulsargo.Message) {
	names, err := o.client.TopicPartitions(o.name)
	require.NoError(o.t, err)
	ctx, cancel := context.WithTimeout(o.t.Context(), timeout)
	defer cancel()
	for _, name := range names {
		var last struct{ LedgerID, EntryID int64 } // Reader.HasNext would report a failed request as the end
		_, partition, _ := strings.Cut(name, o.name)
		require.NoError(o.t, json.Unmarshal([]byte(o.admin("GET", partition+"/lastMessageId", "")), &last))
		reader, err := o.client.CreateReader(pulsargo.ReaderOptions{Topic: name, StartMessageID: pulsargo.EarliestMessageID()})
		require.NoError(o.t, err)
		for done := last.EntryID < 0; !done; {
			m, err := reader.Next(ctx)
			require.NoError(o.t, err)
			id := m.ID()
			messages, done = append(messages, m), id.LedgerID() == last.LedgerID && id.EntryID() == last.EntryID && id.BatchIdx() >= id.BatchSize()-1
		}
		reader.Close()
	}
	return messages
}

func (o *testTopic) ledgers() *ledgerList {
	admin, err := o.cluster.adminTopic(o.name)
	require.NoError(o.t, err)
	l, err := admin.readLedgers(o.t.Context(), subscription)
	require.NoError(o.t, err)
	return l
}

// rollOver starts a new ledger, and deletes those that are acknowledged.
func (o *testTopic) rollOver() {
	o.admin("PUT", "/unload", "")
	o.admin("POST", "/trim", "")
}

// expire acknowledges all messages, as a TTL does.
func (o *testTopic) expire() { o.admin("POST", "/subscription/"+subscription+"/skip_all", "") }

// awaitOneLedger waits until the broker has deleted all closed ledgers.
func (o *testTopic) awaitOneLedger(meanwhile func()) {
	kafkatest.Eventually(o.t, timeout, func() error {
		meanwhile()
		if o.admin("POST", "/trim", ""); len(o.ledgers().ledgers) > 1 {
			return errors.New("a closed ledger remains")
		}
		return nil
	})
}
