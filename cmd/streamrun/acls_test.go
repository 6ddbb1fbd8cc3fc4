package main

import (
	"context"
	"fmt"
	"log/slog"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/weirstream/weir/examples/clickstream"
	"github.com/weirstream/weir/internal/job/describe"
	"github.com/weirstream/weir/internal/kafka/acl"
	"github.com/weirstream/weir/internal/runtime/hooks"
	"github.com/weirstream/weir/internal/test/kafkatest"
	"github.com/weirstream/weir/stream"
)

// TestRightsAreEnough gives an app that may do nothing what describe --acls prints:
// it runs then, with state and in transactions, and lacks nothing. Without any one
// of these rights, it names that one.
func TestRightsAreEnough(t *testing.T) {
	g := guardedBySCRAM(t)
	g.topics(t)
	_, err := g.run(t)
	var missing *acl.MissingError
	require.ErrorAs(t, err, &missing)
	// The right to write to a topic can be done without where another shows it.
	without := slices.DeleteFunc(g.needed(t), func(r acl.Right) bool {
		return r.Without == "" || r.Operation == kmsg.ACLOperationWrite && r.Name != clickstream.Dead
	})
	require.Len(t, missing.Rights, len(g.needed(t))-len(without)+1, "all but those that it can do without: %v", err)

	g.grant(t)
	acls := g.acls(t, len(g.needed(t)))
	revoked := func(granted kadm.DescribedACL, check func(name string)) {
		t.Helper()
		binding := kadm.NewACLs().ResourcePatternType(granted.Pattern).Operations(granted.Operation).Allow(granted.Principal).AllowHosts(granted.Host)
		switch granted.Type {
		case kmsg.ACLResourceTypeTopic:
			binding.Topics(granted.Name)
		case kmsg.ACLResourceTypeGroup:
			binding.Groups(granted.Name)
		default:
			binding.TransactionalIDs(granted.Name)
		}
		_, err := g.admin.DeleteACLs(t.Context(), binding)
		require.NoError(t, err)
		g.acls(t, len(acls)-1)
		check(fmt.Sprintf("%s %s %s", granted.Type, granted.Name, granted.Operation))
		_, err = g.admin.CreateACLs(t.Context(), binding)
		require.NoError(t, err)
		g.acls(t, len(acls))
	}
	var useful []kadm.DescribedACL
	for _, granted := range acls {
		if slices.ContainsFunc(without, func(r acl.Right) bool { return r.Name == granted.Name && r.Operation == granted.Operation }) {
			useful = append(useful, granted)
			continue
		}
		revoked(granted, func(name string) {
			_, err := g.run(t)
			missing = nil
			require.ErrorAs(t, err, &missing, name)
			require.Len(t, missing.Rights, 1, "%s: %v", name, err)
			require.Equal(t, granted.Name, missing.Rights[0].Name, name)
			require.Equal(t, granted.Operation, missing.Rights[0].Operation, name)
		})
	}
	require.Len(t, useful, len(without))

	g.click(t, "2024-05-01T10:00:00Z", "2024-05-01T10:00:30Z")
	log, err := g.run(t)
	require.NoError(t, err)
	require.NotContains(t, log, "level=WARN")
	require.Equal(t, []string{`{"page":"/","start":"2024-05-01T10:00:00Z","views":2}`}, g.read(t, "page-views"))

	for _, granted := range useful {
		revoked(granted, func(name string) {
			log, err := g.run(t)
			require.NoError(t, err, name)
			require.Equal(t, 1, strings.Count(log, "the app lacks a right and runs without it"), "%s\n%s", name, log)
		})
	}
	g.inherit(t)
}

// TestRightsOfCertificates is the same for an app that is known by its certificate.
func TestRightsOfCertificates(t *testing.T) {
	g := guardedByTLS(t)
	g.topics(t)
	_, err := g.run(t)
	require.ErrorContains(t, err, "Write on transactional id clickstream.one.0")
	g.grant(t)
	g.click(t, "2024-05-01T10:00:00Z")
	log, err := g.run(t)
	require.NoError(t, err)
	require.NotContains(t, log, "level=WARN")
	require.Len(t, g.read(t, "page-views"), 1)

	// Without transactions it needs no right on ids, nor on the cluster to be an idempotent producer.
	_, err = g.admin.DeleteACLs(t.Context(), kadm.NewACLs().ResourcePatternType(kadm.ACLPatternPrefixed).Operations(kmsg.ACLOperationWrite).
		Allow(g.principal).AllowHosts().TransactionalIDs("clickstream."))
	require.NoError(t, err)
	g.acls(t, len(g.needed(t))-1)
	g.click(t, "2024-05-01T12:00:00Z")
	log, err = g.run(t, func(c *stream.Config) { c.Guarantee = stream.AtLeastOnce })
	require.NoError(t, err)
	require.NotContains(t, log, "level=WARN")
	require.Len(t, g.read(t, "page-views"), 2)
}

// inherit sees an instance end the transaction that a dead one left open: without
// the right to, it would wait for as long as that may take.
func (g *guarded) inherit(t *testing.T) {
	t.Helper()
	dead := kafkatest.NewClient(t, g.Addrs(), append(g.app[:len(g.app):len(g.app)], kgo.TransactionalID("clickstream.dead.0"),
		kgo.TransactionTimeout(10*time.Minute))...)
	require.NoError(t, dead.BeginTransaction())
	require.NoError(t, dead.ProduceSync(t.Context(), &kgo.Record{Topic: "clickstream-views-changelog", Key: []byte("lost")}).FirstErr())
	log, err := g.run(t)
	require.NoError(t, err)
	require.Contains(t, log, "the group has lost members")
	require.Contains(t, log, "clickstream.dead.0")
}

// topics creates those that the job does not make itself.
func (g *guarded) topics(t *testing.T) {
	t.Helper()
	ever := "-1"
	_, err := g.admin.CreateTopics(t.Context(), 1, 1, map[string]*string{"retention.ms": &ever},
		"clicks", "page-views", "visits", "clicks-late", clickstream.Dead)
	require.NoError(t, err)
}

// needed are the rights of the job.
func (g *guarded) needed(t *testing.T) []acl.Right { return appOf(g.job(t)).Rights() }

func (g *guarded) job(t *testing.T) *describe.Topology {
	t.Helper()
	plan, err := hooks.PlanOf(clickstream.Topology(), "")
	require.NoError(t, err)
	return describe.Of(plan, stream.ExactlyOnce.String())
}

// grant does what is printed for the administrator.
func (g *guarded) grant(t *testing.T) {
	t.Helper()
	kafka, err := filepath.Abs("../../internal/test/kafkatest/kafka/kafka.sh")
	require.NoError(t, err)
	bin := t.TempDir()
	tool := fmt.Sprintf("#!/bin/sh\nexec bash %q tool kafka-acls \"$@\"\n", kafka)
	require.NoError(t, os.WriteFile(filepath.Join(bin, "kafka-acls.sh"), []byte(tool), 0o700))
	var script strings.Builder
	require.NoError(t, writeACLs(&script, g.job(t), g.principal))
	cmd := exec.CommandContext(t.Context(), "sh")
	cmd.Stdin = strings.NewReader(script.String())
	cmd.Env = append(os.Environ(), "PATH="+bin+":"+os.Getenv("PATH"), "BROKERS="+g.Addr(), "CONFIG="+g.config)
	said, err := cmd.CombinedOutput()
	require.NoError(t, err, "%s\n%s", script.String(), said)
}

// acls waits until the broker goes by so many of the app's, and returns them.
func (g *guarded) acls(t *testing.T, n int) (all []kadm.DescribedACL) {
	t.Helper()
	kafkatest.Eventually(t, time.Minute, func() error {
		found, err := g.admin.DescribeACLs(t.Context(),
			kadm.NewACLs().AnyResource().ResourcePatternType(kadm.ACLPatternAny).Operations().Allow(g.principal).AllowHosts())
		if err != nil {
			return err
		}
		all = nil
		for _, f := range found {
			all = append(all, f.Described...)
		}
		if len(all) != n {
			return fmt.Errorf("there are %d ACLs, and not %d", len(all), n)
		}
		return nil
	})
	return all
}

func (g *guarded) click(t *testing.T, times ...string) {
	t.Helper()
	for _, at := range times {
		value := fmt.Sprintf(`{"id":%q,"visitor":"ann","page":"/","at":%q}`, at, at)
		results := g.root.ProduceSync(t.Context(), &kgo.Record{Topic: "clicks", Value: []byte(value)})
		require.NoError(t, results.FirstErr())
	}
}

// run runs the job to the end of what there is, and returns its log.
func (g *guarded) run(t *testing.T, more ...func(*stream.Config)) (string, error) {
	t.Helper()
	var log strings.Builder // read once the app has ended
	cfg := stream.Config{
		Brokers: g.Addrs(), Client: g.app, Instance: "one", StateDir: t.TempDir(), Workers: 1, Logger: slog.New(slog.NewTextHandler(&log, nil)),
	}
	for _, set := range more {
		set(&cfg)
	}
	app, err := clickstream.Topology().Build(cfg)
	require.NoError(t, err)
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	err = app.RunUntilEnd(ctx)
	return log.String(), err
}

// read returns the values of a topic that are committed.
func (g *guarded) read(t *testing.T, topic string) (values []string) {
	t.Helper()
	ends, err := g.admin.ListCommittedOffsets(t.Context(), topic)
	require.NoError(t, err)
	end, _ := ends.Lookup(topic, 0)
	reader := kafkatest.NewClient(t, g.Addrs(), append(g.root.Opts(), kgo.ConsumeTopics(topic), kgo.KeepControlRecords(),
		kgo.FetchIsolationLevel(kgo.ReadCommitted()))...)
	for next := int64(0); next < end.Offset; {
		fetches := reader.PollFetches(t.Context())
		require.NoError(t, fetches.Err())
		for _, r := range fetches.Records() {
			if next = r.Offset + 1; !r.Attrs.IsControl() {
				values = append(values, string(r.Value))
			}
		}
	}
	return values
}
