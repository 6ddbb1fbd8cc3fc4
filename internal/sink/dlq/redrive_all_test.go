package dlq

import (
	"context"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/sasl/plain"

	"github.com/weirstream/weir/internal/dataflow/flow"
	"github.com/weirstream/weir/internal/kafka/topicio"
	"github.com/weirstream/weir/internal/test/kit/kafkatest"
)

// A source is the topic "in" of the application "app", whose dead letters go to "dead".
type source struct {
	*testing.T
	cluster *kfake.Cluster
	client  *kgo.Client
	tables  flow.TableUse
	clock   time.Time
}

func newSource(t *testing.T, policy string, tables flow.TableUse) *source {
	s := &source{T: t, cluster: kafkatest.Fake(t), tables: tables, clock: time.Now()}
	kafkatest.CreateTopic(t, s.cluster.ListenAddrs(), "in", 2, map[string]string{"cleanup.policy": policy, "delete.retention.ms": "0"})
	kafkatest.CreateTopic(t, s.cluster.ListenAddrs(), "dead", 1, nil)
	s.connect()
	return s
}

func (s *source) connect(opts ...kgo.Opt) {
	s.client = kafkatest.NewClient(s.T, s.cluster.ListenAddrs(), append(opts, kgo.RecordPartitioner(kgo.ManualPartitioner()))...)
}

// send writes "key=value", or a tombstone for "key".
func (s *source) send(partition int32, text string) *kgo.Record {
	s.clock = s.clock.Add(time.Millisecond)
	key, value, hasValue := strings.Cut(text, "=")
	r := &kgo.Record{Topic: "in", Partition: partition, Key: []byte(key), Timestamp: s.clock}
	if hasValue {
		r.Value = []byte(value)
	}
	require.NoError(s, s.client.ProduceSync(s.Context(), r).FirstErr())
	return r
}

// fail writes the dead letter of r, with an edit unless that is "".
func (s *source) fail(r *kgo.Record, edit string) {
	f := flow.Failure{FailureSite: flow.FailureSite{App: "app"}, Delivery: flow.Delivery{Partitions: 2, Tables: s.tables}}
	l := Letter{App: "app", Route: f.Encode(), Origin: &Origin{r.Topic, r.Partition, r.Offset, r.Timestamp}}
	letter := l.Edit("dead", r.Key, r.Value, time.Now())
	if key, value, isEdited := strings.Cut(edit, "="); isEdited {
		letter.Key, letter.Value = []byte(key), []byte(value)
	} else {
		letter.Headers = letter.Headers[:len(letter.Headers)-1]
	}
	require.NoError(s, s.client.ProduceSync(s.Context(), letter).FirstErr())
}

// redrive returns the warnings and the reasons for skipping.
func (s *source) redrive() (messages string) {
	result, err := RedriveAll(s.Context(), s.client, "dead", RedriveOptions{
		AllowRepeats: true, Warn: func(text string) { messages += text }, Skip: func(e *RedriveError) { messages += e.Error() },
	})
	require.NoError(s, err)
	require.Len(s, open(s.T, s.client, Filter{}), result.Refused)
	return messages
}

func (s *source) copies() (copies []string) {
	ranges, err := topicio.Bounds(s.Context(), s.client, topicio.LastStable, "in")
	require.NoError(s, err)
	for r, err := range topicio.Scan(s.Context(), s.client.Opts(), ranges) {
		require.NoError(s, err)
		if flow.IsRedriven(r) {
			copies = append(copies, string(r.Key)+"="+string(r.Value)+" "+string(Parse(r).Failure().Row))
		}
	}
	return copies
}

func TestRedriveNeverReplacesALaterRow(t *testing.T) {
	for policy, tables := range map[string]flow.TableUse{"compact": "", "delete": flow.OnlyTables} {
		s := newSource(t, policy, tables)
		s.fail(s.send(0, "updated=ten"), "updated=10")
		s.send(0, "updated=20")
		s.fail(s.send(0, "deleted=1"), "")
		s.send(0, "deleted")
		s.fail(s.send(0, "moved=1"), "")
		s.send(1, "moved=2")
		s.fail(s.send(0, "misspelled=1"), "taken=1")
		s.send(0, "taken=2")
		first := s.send(0, "twice=1")
		s.fail(s.send(0, "twice=2"), "")
		s.fail(first, "twice=11")
		current, repaired := s.send(0, "current=1"), s.send(0, "repaired=one")
		s.fail(current, "")
		s.fail(repaired, "repaired=1")
		require.Contains(t, s.redrive(), "dead letter 0:0 would replace a later record of its key, in 0:1; purge it")

		// Another operator has failed for the same records. A copy is no later record, but its edit must stay.
		s.fail(current, "")
		s.fail(repaired, "")
		s.redrive()
		require.Equal(t, []string{"twice=2 latest", "current=1 latest", "repaired=1 latest", "current=1 latest"}, s.copies(), policy)
	}
}

func TestRedriveGivesStreamsARecordWhoseKeyHasALaterOne(t *testing.T) {
	for tables, want := range map[flow.TableUse]string{"": "ann=1 unchecked", flow.SomeTables: "ann=1 superseded"} {
		s := newSource(t, "delete", tables)
		s.fail(s.send(0, "ann=1"), "")
		s.send(0, "ann=2")
		require.Empty(t, s.redrive())
		require.Equal(t, []string{want}, s.copies())
	}
}

func TestRedriveAfterTheTombstoneHasExpired(t *testing.T) {
	s := newSource(t, "compact", "")
	s.clock = s.clock.Add(-time.Hour)
	s.send(0, "bob=1")
	s.fail(s.send(0, "ann=1"), "")
	s.send(0, "ann")
	s.send(0, "eve=1")
	s.cluster.Compact()
	require.Contains(t, s.redrive(), "compaction has removed the original")
	require.Empty(t, s.copies())
}

func TestRedriveAbortsIfALaterRowArrivesMeanwhile(t *testing.T) {
	s := newSource(t, "compact", "")
	s.fail(s.send(0, "ann=1"), "")
	s.fail(s.send(0, "bob=1"), "")
	s.fail(&kgo.Record{Topic: "gone"}, "") // it is skipped between the check and the transaction
	_, err := RedriveAll(t.Context(), s.client, "dead", RedriveOptions{Skip: func(*RedriveError) { s.send(0, "ann=2") }})
	require.ErrorContains(t, err, `key "ann" got a later record during the redrive`)
	s.redrive()
	require.Equal(t, []string{"bob=1 latest"}, s.copies())
}

func TestRedriveWarnsOfDeletedRecordsAndOtherGroups(t *testing.T) {
	s := newSource(t, "delete", flow.OnlyTables)
	s.fail(s.send(0, "ann=1"), "")
	admin := kadm.NewClient(s.client)
	at := func(topic string) (offsets kadm.Offsets) {
		offsets.AddOffset(topic, 0, 1, -1)
		return offsets
	}
	for group, topic := range map[string]string{"app": "in", "ledger": "in", "audit": "in", "alerts": "dead"} {
		require.NoError(t, admin.CommitAllOffsets(t.Context(), group, at(topic)))
	}
	_, err := admin.DeleteRecords(t.Context(), at("in"))
	require.NoError(t, err)
	messages := s.redrive()
	require.Contains(t, messages, "other consumer groups read topic in (audit, ledger)")
	require.Contains(t, messages, "has deleted old records")
	require.Equal(t, []string{"ann=1 "}, s.copies())
}

func TestRedriveNeedsNoACLsForItsChecks(t *testing.T) {
	allow := func(resource kmsg.ACLResourceType, name string, op kmsg.ACLOperation) kfake.ACL {
		return kfake.ACL{Resource: resource, Name: name, Pattern: kmsg.ACLResourcePatternTypeLiteral, Operation: op, Allow: true}
	}
	const topic = kmsg.ACLResourceTypeTopic
	s := &source{T: t, tables: flow.OnlyTables, clock: time.Now()}
	s.cluster = kafkatest.Fake(t, kfake.EnableSASL(), kfake.EnableACLs(), kfake.SeedTopics(1, "in", "dead"),
		kfake.Superuser("PLAIN", "root", "secret"), kfake.User("PLAIN", "bob", "secret", allow(topic, "dead", kmsg.ACLOperationAll),
			allow(topic, "in", kmsg.ACLOperationWrite), allow(topic, "in", kmsg.ACLOperationDescribeConfigs),
			allow(kmsg.ACLResourceTypeTransactionalId, transactionalID("dead"), kmsg.ACLOperationWrite)))
	s.connect(kgo.SASL(plain.Auth{User: "bob", Pass: "secret"}.AsMechanism()))
	first := s.send(0, "ann=1")
	s.fail(s.send(0, "ann=2"), "")
	s.fail(first, "ann=11")
	require.Contains(t, s.redrive(), "grant this user Read on topic in")
	s.connect(kgo.SASL(plain.Auth{User: "root", Pass: "secret"}.AsMechanism()))
	require.Equal(t, []string{"ann=2 "}, s.copies())
}

func TestRedriveKeepsWhatTheRunningApplicationDoesNotRead(t *testing.T) {
	s := newSource(t, "delete", "")
	s.fail(s.send(0, "ann=1"), "")
	start := func(topic string) *kgo.Client {
		joined, done := context.WithCancel(t.Context())
		defer done()
		member := kafkatest.NewClient(t, s.cluster.ListenAddrs(), kgo.ConsumerGroup("app"), kgo.ConsumeTopics(topic),
			kgo.OnPartitionsAssigned(func(context.Context, *kgo.Client, map[string][]int32) { done() }))
		<-joined.Done()
		return member
	}
	member := start("dead")
	require.Contains(t, s.redrive(), "which application app no longer reads")
	member.LeaveGroup()
	start("in")
	require.Empty(t, s.redrive())
	require.Len(t, s.copies(), 1)
}
