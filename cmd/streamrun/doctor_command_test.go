package main

import (
	"bytes"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/json"
	"errors"
	"io"
	"net"
	"runtime"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/kversion"

	"github.com/weirstream/weir/internal/job/describe"
	"github.com/weirstream/weir/internal/job/program"
	"github.com/weirstream/weir/internal/kafka/acl"
	"github.com/weirstream/weir/internal/test/kit/kafkatest"
	"github.com/weirstream/weir/internal/test/kit/streamruntest"
	"github.com/weirstream/weir/internal/test/kit/testcerts"
	"github.com/weirstream/weir/internal/test/kit/tier"
)

// A doctorRun is the result of streamrun doctor --json.
type doctorRun struct {
	describe.Diagnosis
	t    *testing.T
	exit int
	text string
}

func runDoctor(t *testing.T, job string, brokers []string, args ...string) doctorRun {
	t.Helper()
	var out, errOut bytes.Buffer
	exit := run(t.Context(), append([]string{"doctor", job, "--json", "--brokers", strings.Join(brokers, ",")}, args...), &out, &errOut)
	r := doctorRun{t: t, exit: exit, text: out.String() + errOut.String()}
	require.NoError(t, json.Unmarshal(out.Bytes(), &r.Diagnosis), r.text)
	require.Len(t, r.Checks, len(describe.CheckNames))
	for _, c := range r.Checks {
		for _, f := range c.Findings {
			require.NotEmpty(t, f.Fix, r.text)
		}
	}
	return r
}

func (r doctorRun) check(name string) *describe.Check {
	return r.Checks[slices.Index(describe.CheckNames, name)]
}

// requireFinding requires that a check has a finding whose problem or fix contains text.
func (r doctorRun) requireFinding(check string, severity describe.Status, text string) {
	r.t.Helper()
	require.True(r.t, slices.ContainsFunc(r.check(check).Findings, func(f describe.Finding) bool {
		return f.Severity == severity && strings.Contains(f.Problem+"\n"+f.Fix, text)
	}), "no %s in %s with %q:\n%s", severity, check, text, r.text)
}

// wordsJob returns the binary of the word count example. Each command would have to extract a package again.
func wordsJob(t *testing.T) string {
	tier.Integration(t, "links a job")
	t.Parallel()
	job, err := streamruntest.Words()
	require.NoError(t, err)
	manifest, err := program.Read(job)
	require.NoError(t, err)
	binary, err := manifest.Extract(job, t.TempDir(), runtime.GOOS, runtime.GOARCH)
	require.NoError(t, err)
	return binary
}

// joinJob returns the binary of testdata/doctorjob.
func joinJob(t *testing.T) string {
	tier.Integration(t, "links a job")
	t.Parallel()
	return streamruntest.Program(t, "doctorjob", "cmd/streamrun/testdata/doctorjob")
}

// recordChangingRequests returns a function that lists the requests to a cluster that could have changed it.
func recordChangingRequests(cluster *kfake.Cluster) func() []string {
	var mu sync.Mutex
	var changing []string
	cluster.Control(func(request kmsg.Request) (kmsg.Response, error, bool) {
		harmless := false
		switch r := request.(type) {
		case *kmsg.ApiVersionsRequest, *kmsg.DescribeConfigsRequest, *kmsg.DescribeGroupsRequest, *kmsg.DescribeQuorumRequest,
			*kmsg.ListOffsetsRequest, *kmsg.FetchRequest:
			harmless = true
		case *kmsg.MetadataRequest:
			harmless = !r.AllowAutoTopicCreation
		case *kmsg.ListGroupsRequest: // unlike other requests about a group, it looks up no coordinator
			harmless = true
		case *kmsg.CreateTopicsRequest:
			harmless = r.ValidateOnly
		case *kmsg.HeartbeatRequest:
			harmless = r.MemberID == "" && r.InstanceID == nil
		case *kmsg.AddOffsetsToTxnRequest:
			harmless = r.ProducerID == acl.ProbeProducerID
		}
		mu.Lock()
		defer mu.Unlock()
		if !harmless {
			changing = append(changing, kmsg.NameForKey(request.Key()))
		}
		return nil, nil, false
	})
	return func() []string {
		mu.Lock()
		defer mu.Unlock()
		return slices.Clone(changing)
	}
}

func TestDoctorReportsAllTopicProblemsWithReadOnlyRequests(t *testing.T) {
	job := joinJob(t)
	cluster := kafkatest.Fake(t)
	addrs := cluster.ListenAddrs()
	kafkatest.CreateTopic(t, addrs, "orders", 2, map[string]string{"message.timestamp.type": "LogAppendTime"})
	kafkatest.CreateTopic(t, addrs, "customers", 3, nil)
	kafkatest.CreateTopic(t, addrs, "shop-customers-changelog", 2, map[string]string{"cleanup.policy": "delete"})
	kafkatest.Produce(t, addrs, &kgo.Record{Topic: "customers", Key: []byte("ann"), Timestamp: time.Now().Add(30 * time.Minute)})
	changing := recordChangingRequests(cluster)

	r := runDoctor(t, job, addrs, "--session-timeout", "1s")
	require.Equal(t, 1, r.exit, r.text)
	require.Equal(t, describe.Error, r.Status)
	r.requireFinding(describe.CheckTopics, describe.Error, "topic joined does not exist")
	r.requireFinding(describe.CheckTopics, describe.Error, "cleanup.policy")
	r.requireFinding(describe.CheckTopics, describe.Warning, "LogAppendTime")
	r.requireFinding(describe.CheckPartitioning, describe.Error, "customers has 3, orders has 2")
	r.requireFinding(describe.CheckClock, describe.Warning, "topic customers")
	require.Contains(t, r.check(describe.CheckTopics).Summary, "--compression snappy")

	r = runDoctor(t, job, addrs, "--compression", "lz4", "--", "-pattern", "cust.*")
	require.Empty(t, r.check(describe.CheckTopics).Summary)
	r.requireFinding(describe.CheckTopics, describe.Error, "topic joined does not exist")
	require.Equal(t, describe.OK, r.check(describe.CheckPartitioning).Status, r.text)
	r = runDoctor(t, job, addrs, "--", "-pattern", "none.*")
	r.requireFinding(describe.CheckTopics, describe.Error, "no topic matches")
	require.Equal(t, describe.Unchecked, r.check(describe.CheckPartitioning).Status)
	require.Empty(t, changing())
}

func TestDoctorTranscript(t *testing.T) {
	tier.Integration(t, "links a job")
	t.Parallel()
	job, err := streamruntest.Words()
	require.NoError(t, err)
	addrs := kafkatest.Fake(t, kfake.SeedTopics(2, "lines")).ListenAddrs()
	streamruntest.Transcript(t, "doctor.txt", map[string]string{"BROKERS": addrs[0]}, job)
}

func TestDoctorChecksProtocolForTheGuarantee(t *testing.T) {
	job := wordsJob(t)
	versions := kversion.Stable()
	versions.SetMaxKeyVersion(kmsg.TxnOffsetCommit.Int16(), 2)
	versions.SetMaxKeyVersion(kmsg.DeleteRecords.Int16(), -1)
	addrs := kafkatest.Fake(t, kfake.SeedTopics(1, "lines", "counts"), kfake.MaxVersions(versions)).ListenAddrs()
	runDoctor(t, job, addrs).requireFinding(describe.CheckProtocol, describe.Error, "TxnOffsetCommit v3")

	r := runDoctor(t, job, addrs, "--guarantee", "at_least_once")
	r.requireFinding(describe.CheckProtocol, describe.Warning, "DeleteRecords")
	require.Equal(t, describe.Warning, r.Status, r.text)
	require.Zero(t, r.exit)
}

func TestDoctorIsInconclusiveIfARequiredCheckFails(t *testing.T) {
	job := wordsJob(t)
	cluster := kafkatest.Fake(t, kfake.SeedTopics(1, "lines", "counts"))
	cluster.ControlKey(kmsg.CreateTopics.Int16(), func(request kmsg.Request) (kmsg.Response, error, bool) {
		cluster.KeepControl()
		resp := request.ResponseKind().(*kmsg.CreateTopicsResponse)
		for _, topic := range request.(*kmsg.CreateTopicsRequest).Topics {
			resp.Topics = append(resp.Topics, kmsg.CreateTopicsResponseTopic{Topic: topic.Topic, ErrorCode: kerr.RequestTimedOut.Code})
		}
		return resp, nil, true
	})
	r := runDoctor(t, job, cluster.ListenAddrs())
	r.requireFinding(describe.CheckTopics, describe.Unchecked, "REQUEST_TIMED_OUT")
	require.Equal(t, exitInconclusive, r.exit, r.text)
}

func TestDoctorAttributesConnectionErrors(t *testing.T) {
	job := wordsJob(t)
	a := newAuthority(t)
	pem, ca := a.issue(pkix.Name{CommonName: "broker"}), a.file("ca", a.cert)
	pair, err := tls.LoadX509KeyPair(pem, pem)
	require.NoError(t, err)
	start := func(opts ...kfake.Opt) []string {
		return kafkatest.Fake(t, append(opts, kfake.SeedTopics(1, "lines", "counts"))...).ListenAddrs()
	}
	plain, sasl := start(), start(kfake.EnableSASL(), kfake.Superuser("PLAIN", "app", "right-password"))
	secure := start(kfake.TLS(&tls.Config{Certificates: []tls.Certificate{pair}}))
	mutual := start(kfake.TLS(&tls.Config{Certificates: []tls.Certificate{pair}, ClientAuth: tls.RequireAnyClientCert}))
	silent, err := net.Listen("tcp", "127.0.0.1:0") // accepts connections, but never responds
	require.NoError(t, err)
	defer silent.Close()
	const login = "--sasl plain --sasl-user app --sasl-password "
	for _, c := range []struct {
		brokers           []string
		args, check, text string
	}{
		{plain, "--tls --tls-ca " + t.TempDir() + "/missing.pem", describe.CheckSettings, "missing.pem"},
		{[]string{silent.Addr().String()}, "--timeout 1s " + login + "x", describe.CheckConnection, "no broker in"},
		{plain, "--tls", describe.CheckTLS, "expects plaintext"},
		{secure, "", describe.CheckTLS, "expects TLS"},
		{secure, "--tls", describe.CheckTLS, "tls-ca"},
		{mutual, "--tls --tls-ca " + ca, describe.CheckTLS, "tls-cert"},
		{sasl, login + "wrong-password", describe.CheckAuthentication, "credentials"},
	} {
		r := runDoctor(t, job, c.brokers, strings.Fields(c.args)...)
		r.requireFinding(c.check, describe.Error, c.text)
		require.Equal(t, describe.Unchecked, r.check(describe.CheckTopics).Status)
		require.Equal(t, 1, r.exit)
		require.NotContains(t, r.text, "wrong-password")
	}
	r := runDoctor(t, job, mutual, "--tls", "--tls-ca", ca, "--tls-cert", pem, "--tls-key", pem)
	require.Equal(t, describe.OK, r.Status)
	require.Equal(t, "enabled", r.check(describe.CheckTLS).Summary)
	r = runDoctor(t, job, sasl, strings.Fields(login+"right-password")...)
	require.Equal(t, "disabled", r.check(describe.CheckTLS).Summary)
	r.requireFinding(describe.CheckAuthentication, describe.Warning, "unencrypted")
}

func TestDoctorReadsTheFilesOfTheQueryPort(t *testing.T) {
	job := wordsJob(t)
	addrs := kafkatest.Fake(t, kfake.SeedTopics(1, "lines", "counts")).ListenAddrs()
	ca := testcerts.NewCA(t, "ca")
	cert := ca.Issue(t, "a", x509.ExtKeyUsageServerAuth)
	doctor := func(args ...string) doctorRun {
		return runDoctor(t, job, addrs, append(args, "--queries", kafkatest.ReservedAddress(t))...)
	}
	doctor("--queries-token-file", "nope").requireFinding(describe.CheckSettings, describe.Error, "queries-token-file: open nope")
	doctor("--queries-tls-cert", cert.CertFile, "--queries-tls-key", ca.KeyFile).
		requireFinding(describe.CheckSettings, describe.Error, "does not match")
	doctor("--queries-tls-cert", cert.CertFile, "--queries-tls-key", cert.KeyFile, "--queries-client-ca", ca.CertFile).
		requireFinding(describe.CheckSettings, describe.Warning, "clientAuth")
}

func TestDoctorOffersToRecreateAChangelogWithTheWrongPartitionCount(t *testing.T) {
	job := joinJob(t)
	addrs := kafkatest.Fake(t, kfake.SeedTopics(2, "orders", "customers", "joined")).ListenAddrs()
	kafkatest.CreateTopic(t, addrs, "shop-customers-changelog", 3, map[string]string{"cleanup.policy": "compact"})
	runDoctor(t, job, addrs).requireFinding(describe.CheckPartitioning, describe.Error,
		"delete it and run: kafka-topics.sh --bootstrap-server $BROKERS --create --topic shop-customers-changelog --partitions 2")
}

func TestDoctorReportsUnreachableAdvertisedAddress(t *testing.T) {
	job := wordsJob(t)
	cluster := kafkatest.Fake(t)
	silent, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	defer silent.Close()
	cluster.ControlKey(kmsg.Metadata.Int16(), func(request kmsg.Request) (kmsg.Response, error, bool) {
		cluster.KeepControl()
		resp := request.ResponseKind().(*kmsg.MetadataResponse)
		resp.Brokers = []kmsg.MetadataResponseBroker{{NodeID: 7, Host: "127.0.0.1", Port: int32(silent.Addr().(*net.TCPAddr).Port)}}
		return resp, nil, true
	})
	r := runDoctor(t, job, cluster.ListenAddrs(), "--timeout", "3s")
	r.requireFinding(describe.CheckConnection, describe.Error, "broker 7 does not respond at its advertised address "+silent.Addr().String())
}

// clusterState is what doctor must not change.
type clusterState struct {
	Ends         map[string]map[int32]int64 // includes the offsets and transaction state topics
	Groups       []string
	Transactions kadm.DescribedTransactions // with producer epochs
}

func stateOf(t *testing.T, admin *kadm.Client) (s clusterState) {
	t.Helper()
	kafkatest.Eventually(t, time.Minute, func() error { // until new partitions have leaders
		topics, err := admin.ListTopicsWithInternal(t.Context())
		require.NoError(t, err)
		ends, err := admin.ListEndOffsets(t.Context(), topics.Names()...)
		if err != nil {
			return err
		}
		s.Ends = map[string]map[int32]int64{}
		ends.Each(func(o kadm.ListedOffset) {
			if s.Ends[o.Topic] == nil {
				s.Ends[o.Topic] = map[int32]int64{}
			}
			s.Ends[o.Topic][o.Partition] = o.Offset
		})
		return ends.Error()
	})
	groups, err := admin.ListGroups(t.Context())
	require.NoError(t, err)
	s.Groups = groups.Groups()
	listed, err := admin.ListTransactions(t.Context(), nil, nil)
	require.NoError(t, err)
	if len(listed) > 0 {
		s.Transactions, err = admin.DescribeTransactions(t.Context(), listed.TransactionalIDs()...)
		require.NoError(t, err)
	}
	return s
}

func TestDoctorChangesNothingOnRealBroker(t *testing.T) {
	job := wordsJob(t)
	g := startSCRAMBroker(t)
	_, err := g.admin.CreateTopics(t.Context(), 2, 1, nil, "lines", "counts")
	require.NoError(t, err)
	asApp := strings.Fields("--sasl scram-sha-256 --sasl-user clicks --sasl-password secret --instance one --workers 1")
	asRoot := strings.Fields("--sasl plain --sasl-user root --sasl-password root --instance one --workers 1")
	kafkatest.Eventually(t, time.Minute, func() error { // until the topics and the SCRAM credentials have reached the broker
		topics, err := g.admin.ListTopics(t.Context(), "lines", "counts")
		return errors.Join(err, topics.Error(), kafkatest.NewClient(t, g.Addrs(), g.app...).Ping(t.Context()))
	})

	fresh := stateOf(t, g.admin)
	require.Len(t, fresh.Ends, 2, "the coordinators' topics must not exist yet")
	runDoctor(t, job, g.Addrs()).requireFinding(describe.CheckAuthentication, describe.Error, "requires SASL")
	r := runDoctor(t, job, g.Addrs(), asApp...)
	for _, missing := range []string{"Read on topic lines", "Read on group wordcount", "Write on transactional id wordcount.one.0"} {
		r.requireFinding(describe.CheckACLs, describe.Error, missing)
	}
	r.requireFinding(describe.CheckClock, describe.Unchecked, "CLUSTER_AUTHORIZATION_FAILED")
	r = runDoctor(t, job, g.Addrs(), append(asRoot, "--transaction-timeout", "2h", "--session-timeout", "1ms", "--replication", "3")...)
	r.requireFinding(describe.CheckBrokerConfigs, describe.Error, "transaction.max.timeout.ms")
	r.requireFinding(describe.CheckBrokerConfigs, describe.Error, "group.min.session.timeout.ms")
	r.requireFinding(describe.CheckTopics, describe.Error, "INVALID_REPLICATION_FACTOR")
	require.Contains(t, r.check(describe.CheckClock).Summary, "the controller's", r.text)
	require.Equal(t, fresh, stateOf(t, g.admin))

	// The application has run, and its worker's transactional ID has an open transaction, which doctor must not fence.
	var log bytes.Buffer
	once := append([]string{"run", job, "--once", "--brokers", g.Addr(), "--state-dir", t.TempDir()}, asRoot...)
	require.Zero(t, run(t.Context(), once, io.Discard, &log), &log)
	worker := kafkatest.NewClient(t, g.Addrs(), append(g.root.Opts(), kgo.TransactionalID("wordcount.one.0"),
		kgo.TransactionTimeout(10*time.Minute))...)
	require.NoError(t, worker.BeginTransaction())
	require.NoError(t, worker.ProduceSync(t.Context(), &kgo.Record{Topic: "counts"}).FirstErr())
	running := stateOf(t, g.admin)
	require.Equal(t, "Ongoing", running.Transactions["wordcount.one.0"].State)
	r = runDoctor(t, job, g.Addrs(), asRoot...)
	require.Zero(t, r.exit, r.text)
	require.Equal(t, running, stateOf(t, g.admin))
	require.NoError(t, worker.EndTransaction(t.Context(), kgo.TryCommit))
}
