package main

import (
	"context"
	"fmt"
	"io"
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
	"github.com/weirstream/weir/internal/job/deploy"
	"github.com/weirstream/weir/internal/job/describe"
	"github.com/weirstream/weir/internal/kafka/acl"
	"github.com/weirstream/weir/internal/runtime/hooks"
	"github.com/weirstream/weir/internal/test/kit/apptest"
	"github.com/weirstream/weir/internal/test/kit/kafkatest"
	"github.com/weirstream/weir/stream"
)

// With the ACLs that describe --acls prints, a stateful exactly-once application runs without warnings. If any single
// ACL is revoked, the application reports that ACL.
func TestPrintedACLsAreSufficientAndNecessary(t *testing.T) {
	g := startSCRAMBroker(t, "log.retention.bytes=1000000000") // dead letters would expire
	g.createTopics(t)
	_, err := g.run(t)
	var missing *acl.MissingError
	require.ErrorAs(t, err, &missing)
	// Write on a topic is optional at startup only if another ACL makes the topic visible.
	optional := slices.DeleteFunc(g.requiredACLs(t), func(r acl.Permission) bool {
		return r.Without == "" || r.Operation == kmsg.ACLOperationWrite && r.Name != clickstream.Dead
	})
	require.Len(t, missing.Permissions, len(g.requiredACLs(t))-len(optional)+1, "all ACLs except the optional ones must be reported: %v", err)

	g.grant(t)
	acls := g.awaitACLs(t, len(g.requiredACLs(t)))
	revoked := func(granted kadm.DescribedACL, check func(name string)) {
		t.Helper()
		binding := kadm.NewACLs().ResourcePatternType(granted.Pattern).Operations(granted.Operation).
			Allow(granted.Principal).AllowHosts(granted.Host)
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
		g.awaitACLs(t, len(acls)-1)
		check(fmt.Sprintf("%s %s %s", granted.Type, granted.Name, granted.Operation))
		_, err = g.admin.CreateACLs(t.Context(), binding)
		require.NoError(t, err)
		g.awaitACLs(t, len(acls))
	}
	var useful []kadm.DescribedACL
	for _, granted := range acls {
		if slices.ContainsFunc(optional, func(r acl.Permission) bool { return r.Name == granted.Name && r.Operation == granted.Operation }) {
			useful = append(useful, granted)
			continue
		}
		if granted.Name == clickstream.Dead && granted.Operation == kmsg.ACLOperationDescribeConfigs { // AlterConfigs implies it
			continue
		}
		revoked(granted, func(name string) {
			_, err := g.run(t)
			missing = nil
			require.ErrorAs(t, err, &missing, name)
			require.Len(t, missing.Permissions, 1, "%s: %v", name, err)
			require.Equal(t, granted.Name, missing.Permissions[0].Name, name)
			require.Equal(t, granted.Operation, missing.Permissions[0].Operation, name)
		})
	}
	require.Len(t, useful, len(optional))
	revoked(useful[slices.IndexFunc(useful, func(a kadm.DescribedACL) bool {
		return a.Name == clickstream.Dead && a.Operation == kmsg.ACLOperationAlterConfigs
	})], func(string) {
		_, err := g.run(t)
		require.ErrorContains(t, err, "--topic "+clickstream.Dead+" --add-config retention.bytes=-1")
	})

	g.click(t, "2024-05-01T10:00:00Z", "2024-05-01T10:00:30Z")
	log, err := g.run(t)
	require.NoError(t, err)
	require.Empty(t, apptest.Warnings(log))
	require.Equal(t, []string{`{"page":"/","start":"2024-05-01T10:00:00Z","views":2}`}, g.read(t, "page-views"))

	for _, granted := range useful {
		revoked(granted, func(name string) {
			log, err := g.run(t)
			require.NoError(t, err, name)
			if granted.Operation == kmsg.ACLOperationAlterConfigs { // the topic's retention needs no change by now
				require.Empty(t, apptest.Warnings(log))
				return
			}
			require.Equal(t, 1, strings.Count(log, "an optional ACL is missing; continuing without it"), "%s\n%s", name, log)
		})
	}
	g.checkOrphanAbort(t)
	g.checkBackfill(t)
}

// checkBackfill checks that a backfill names the ACLs that it lacks, and that those of the manual suffice.
func (g *securedBroker) checkBackfill(t *testing.T) {
	t.Helper()
	top := clickstream.Topology()
	top.Backfill("views", 1)
	app, err := top.Build(stream.Config{Brokers: g.Addrs(), Client: g.app, StateDir: t.TempDir(), Logger: slog.New(slog.DiscardHandler)})
	require.NoError(t, err)
	job, opts := hooks.JobOf(app), deploy.Options{Dest: t.TempDir()}
	job.Out, job.Progress = io.Discard, io.Discard
	_, err = deploy.Run(t.Context(), job, opts)
	require.ErrorAs(t, err, new(*acl.MissingError))

	const prefix = "clickstream-fill-"
	for _, binding := range []*kadm.ACLBuilder{
		kadm.NewACLs().Groups(prefix).Operations(kadm.OpRead), kadm.NewACLs().TransactionalIDs(prefix).Operations(kadm.OpWrite),
	} {
		_, err = g.admin.CreateACLs(t.Context(), binding.ResourcePatternType(kadm.ACLPatternPrefixed).Allow(g.principal))
		require.NoError(t, err)
	}
	g.awaitACLs(t, len(g.requiredACLs(t))+2)
	done, err := deploy.Run(t.Context(), job, opts)
	require.NoError(t, err)
	require.NotNil(t, done)
}

// The printed ACLs also work for an application that authenticates with a TLS client certificate.
func TestACLsWithCertificatePrincipal(t *testing.T) {
	g := startTLSBroker(t)
	g.createTopics(t)
	_, err := g.run(t)
	require.ErrorContains(t, err, "Write on transactional id clickstream.one.0")
	g.grant(t)
	g.click(t, "2024-05-01T10:00:00Z")
	log, err := g.run(t)
	require.NoError(t, err)
	require.Empty(t, apptest.Warnings(log))
	require.Len(t, g.read(t, "page-views"), 1)

	// At-least-once needs no ACL on transactional IDs, and no cluster ACL for idempotent writes.
	_, err = g.admin.DeleteACLs(t.Context(), kadm.NewACLs().ResourcePatternType(kadm.ACLPatternPrefixed).Operations(kmsg.ACLOperationWrite).
		Allow(g.principal).AllowHosts().TransactionalIDs("clickstream."))
	require.NoError(t, err)
	g.awaitACLs(t, len(g.requiredACLs(t))-1)
	g.click(t, "2024-05-01T12:00:00Z")
	log, err = g.run(t, func(c *stream.Config) { c.Guarantee = stream.AtLeastOnce })
	require.NoError(t, err)
	require.Empty(t, apptest.Warnings(log))
	require.Len(t, g.read(t, "page-views"), 2)
}

// checkOrphanAbort checks that an instance aborts a transaction left open by a failed instance. Without the ACL for
// that, it would wait for the transaction timeout.
func (g *securedBroker) checkOrphanAbort(t *testing.T) {
	t.Helper()
	dead := kafkatest.NewClient(t, g.Addrs(), append(g.app[:len(g.app):len(g.app)], kgo.TransactionalID("clickstream.dead.0"),
		kgo.TransactionTimeout(10*time.Minute))...)
	require.NoError(t, dead.BeginTransaction())
	require.NoError(t, dead.ProduceSync(t.Context(), &kgo.Record{Topic: "clickstream-views-changelog", Key: []byte("lost")}).FirstErr())
	log, err := g.run(t)
	require.NoError(t, err)
	require.Contains(t, log, "aborted the open transactions of departed group members")
	require.Contains(t, log, "clickstream.dead.0")
}

// createTopics creates the job's source, sink and dead-letter topics.
func (g *securedBroker) createTopics(t *testing.T) {
	t.Helper()
	ever := "-1"
	_, err := g.admin.CreateTopics(t.Context(), 1, 1, map[string]*string{"retention.ms": &ever},
		"clicks", "page-views", "visits", "clicks-late", clickstream.Dead)
	require.NoError(t, err)
}

func (g *securedBroker) requiredACLs(t *testing.T) []acl.Permission {
	return appOf(g.job(t)).Permissions()
}

func (g *securedBroker) job(t *testing.T) *describe.Topology {
	t.Helper()
	plan, err := hooks.PlanOf(clickstream.Topology(), "")
	require.NoError(t, err)
	return describe.Of(plan, stream.ExactlyOnce.String())
}

// grant runs the script that describe --acls prints.
func (g *securedBroker) grant(t *testing.T) {
	t.Helper()
	kafka, err := filepath.Abs("../../internal/test/kit/kafkatest/kafka/kafka.sh")
	require.NoError(t, err)
	bin := t.TempDir()
	tool := fmt.Sprintf("#!/bin/sh\nexec bash %q tool kafka-acls \"$@\"\n", kafka)
	require.NoError(t, os.WriteFile(filepath.Join(bin, "kafka-acls.sh"), []byte(tool), 0o700))
	var script strings.Builder
	require.NoError(t, writeACLs(&script, g.job(t), g.principal))
	cmd := exec.CommandContext(t.Context(), "sh")
	cmd.Stdin = strings.NewReader(script.String())
	cmd.Env = append(os.Environ(), "PATH="+bin+":"+os.Getenv("PATH"), "BROKERS="+g.Addr(), "CONFIG="+g.config)
	output, err := cmd.CombinedOutput()
	require.NoError(t, err, "%s\n%s", script.String(), output)
}

// awaitACLs waits until the broker reports n ACLs for the application, and returns them.
func (g *securedBroker) awaitACLs(t *testing.T, n int) (all []kadm.DescribedACL) {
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
			return fmt.Errorf("got %d ACLs, want %d", len(all), n)
		}
		return nil
	})
	return all
}

func (g *securedBroker) click(t *testing.T, times ...string) {
	t.Helper()
	for _, at := range times {
		value := fmt.Sprintf(`{"id":%q,"visitor":"ann","page":"/","at":%q}`, at, at)
		results := g.root.ProduceSync(t.Context(), &kgo.Record{Topic: "clicks", Value: []byte(value)})
		require.NoError(t, results.FirstErr())
	}
}

// run runs the job to the end of its input and returns its log.
func (g *securedBroker) run(t *testing.T, more ...func(*stream.Config)) (string, error) {
	t.Helper()
	var log strings.Builder // read only after the application exits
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

// read returns the committed values of a topic.
func (g *securedBroker) read(t *testing.T, topic string) (values []string) {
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
