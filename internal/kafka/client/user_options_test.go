package client

import (
	"bytes"
	"context"
	"go/ast"
	"go/parser"
	"go/token"
	"io/fs"
	"log/slog"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/weirstream/weir/internal/dataflow/flow"
)

// honoredOptions lists the franz-go options that were reviewed and found safe for users to set.
var honoredOptions = strings.Fields(`ClientID SoftwareNameAndVersion WithLogger WithContext RequestTimeoutOverhead ConnIdleTimeout
	Dialer DialTimeout DialTLSConfig DialTLS MaxVersions MinVersions RetryBackoffFn RequestRetries RetryTimeout RetryTimeoutFn
	AllowAutoTopicCreation BrokerMaxWriteBytes BrokerMaxReadBytes MaxDecompressBatchBytes MetadataMaxAge MetadataMinAge SASL WithHooks
	ConcurrentTransactionsBackoff ConsiderMissingTopicDeletedAfter OnRebootstrapRequired DisableClientMetrics UserMetricsFn
	AlwaysRetryEOF ProducerBatchCompression WithCompressor ProducerBatchMaxBytes ProducerBatchMaxBytesFn MaxBufferedRecords
	MaxBufferedBytes ProduceRequestTimeout RecordRetries UnknownTopicRetries StopProducerOnDataLossDetected ProducerOnDataLossDetected
	ProducerLinger StreamingCompression RecordDeliveryTimeout FetchMaxWait FetchMaxBytes FetchMinBytes FetchMaxPartitionBytes
	MaxConcurrentFetches Rack KeepControlRecords DisableFetchSessions ConsumePreferringLagFn WithDecompressor KeepRetryableFetchErrors
	DisableFetchCRCValidation RecheckPreferredReplicaInterval RequireStableFetchOffsets BlockRebalanceOnPoll OnOffsetsFetched
	GroupProtocol`)

// parseSources calls visit for each Go file below root that is not a test.
func parseSources(t *testing.T, root string, visit func(path string, file *ast.File)) {
	t.Helper()
	require.NoError(t, filepath.WalkDir(root, func(path string, _ fs.DirEntry, err error) error {
		if err != nil || !strings.HasSuffix(path, ".go") || strings.HasSuffix(path, "_test.go") {
			return err
		}
		file, err := parser.ParseFile(token.NewFileSet(), path, nil, parser.SkipObjectResolution)
		if err == nil {
			visit(filepath.ToSlash(path), file)
		}
		return err
	}))
}

// A franz-go update that adds an option fails this test until the option has been reviewed.
func TestEveryFranzGoOptionIsClassified(t *testing.T) {
	dir, err := exec.Command("go", "list", "-f", "{{.Dir}}", "github.com/twmb/franz-go/pkg/kgo").Output()
	require.NoError(t, err)
	var all []string
	parseSources(t, strings.TrimSpace(string(dir)), func(_ string, file *ast.File) {
		for _, decl := range file.Decls {
			if f, ok := decl.(*ast.FuncDecl); ok && f.Recv == nil && f.Name.IsExported() && f.Type.Results.NumFields() == 1 {
				result, _ := f.Type.Results.List[0].Type.(*ast.Ident)
				if result != nil && slices.Contains([]string{"Opt", "ProducerOpt", "ConsumerOpt", "GroupOpt"}, result.Name) {
					all = append(all, f.Name.Name)
				}
			}
		}
	})
	classified := slices.Clone(honoredOptions)
	for name := range unsupportedOptions {
		classified = append(classified, name)
	}
	require.ElementsMatch(t, all, classified)
}

func TestUnsupportedOptionsAreRejectedOrRemovedByName(t *testing.T) {
	onPartitions := func(context.Context, *kgo.Client, map[string][]int32) {}
	rejected := map[string]kgo.Opt{
		"SeedBrokers": kgo.SeedBrokers("other:9092"), "ConsumerGroup": kgo.ConsumerGroup("g"), "InstanceID": kgo.InstanceID("i"),
		"TransactionalID": kgo.TransactionalID("t"), "TransactionTimeout": kgo.TransactionTimeout(time.Minute),
		"SessionTimeout": kgo.SessionTimeout(time.Minute), "Balancers": kgo.Balancers(kgo.RangeBalancer()),
		"RebalanceTimeout": kgo.RebalanceTimeout(time.Second), "HeartbeatInterval": kgo.HeartbeatInterval(time.Second),
		"OnPartitionsAssigned": kgo.OnPartitionsAssigned(onPartitions), "OnPartitionsRevoked": kgo.OnPartitionsRevoked(onPartitions),
		"OnPartitionsLost": kgo.OnPartitionsLost(onPartitions), "ConsumeResetOffset": kgo.ConsumeResetOffset(kgo.NewOffset().AtEnd()),
		"DisableAutoCommit": kgo.DisableAutoCommit(), "GreedyAutoCommit": kgo.GreedyAutoCommit(), "AutoCommitMarks": kgo.AutoCommitMarks(),
		"AutoCommitCallback": kgo.AutoCommitCallback(func(*kgo.Client, *kmsg.OffsetCommitRequest, *kmsg.OffsetCommitResponse, error) {}),
		"ConsumeTopics":      kgo.ConsumeTopics("t"), "ConsumeRegex": kgo.ConsumeRegex(), "ConsumeExcludeTopics": kgo.ConsumeExcludeTopics("t"),
		"ConsumePartitions":         kgo.ConsumePartitions(map[string]map[int32]kgo.Offset{"t": {0: kgo.NewOffset()}}),
		"DefaultProduceTopicAlways": kgo.DefaultProduceTopicAlways(), "RequiredAcks": kgo.RequiredAcks(kgo.LeaderAck()),
		"DisableIdempotentWrite": kgo.DisableIdempotentWrite(), "ShareGroup": kgo.ShareGroup("g"), "ShareMaxRecords": kgo.ShareMaxRecords(1),
		"MaxProduceRequestsInflightPerBroker": kgo.MaxProduceRequestsInflightPerBroker(5),
		"ShareMaxRecordsStrict":               kgo.ShareMaxRecordsStrict(),
		"ShareAckCallback":                    kgo.ShareAckCallback(func(*kgo.Client, kgo.ShareAckResults) {}),
		"RecordPartitioner":                   kgo.RecordPartitioner(kgo.RoundRobinPartitioner()),
		"FetchIsolationLevel":                 kgo.FetchIsolationLevel(kgo.ReadCommitted()),
	}
	removed := map[string]kgo.Opt{
		"ServerSideBalancer": kgo.ServerSideBalancer(), "BalanceRacks": kgo.BalanceRacks(), "WithPools": Pools(1),
		"OnPartitionsCallbackBlocked": kgo.OnPartitionsCallbackBlocked(func(context.Context, *kgo.Client) {}),
		"ConsumeStartOffset":          kgo.ConsumeStartOffset(kgo.NewOffset().AtEnd()),
		"AdjustFetchOffsetsFn":        kgo.AdjustFetchOffsetsFn(placeholderOffsets), "AutoCommitInterval": kgo.AutoCommitInterval(time.Second),
		"DefaultProduceTopic": kgo.DefaultProduceTopic("t"), "AllowIdempotentProduceCancellation": kgo.AllowIdempotentProduceCancellation(),
		"ManualFlushing": kgo.ManualFlushing(), "RackAwarePartitioning": kgo.RackAwarePartitioning(),
		// These values are franz-go's defaults.
		"SessionTimeout": kgo.SessionTimeout(45 * time.Second), "FetchIsolationLevel": kgo.FetchIsolationLevel(kgo.ReadUncommitted()),
	}
	for name := range unsupportedOptions {
		require.True(t, rejected[name] != nil || removed[name] != nil, "kgo.%s is not tested", name)
	}
	for name, opt := range rejected {
		require.Equal(t, name, optionName(opt))
		require.ErrorContains(t, CheckOptions([]kgo.Opt{kgo.Rack("r"), opt}), "must not contain kgo."+name+": ")
	}
	for name, opt := range removed {
		var logged bytes.Buffer
		opts := []kgo.Opt{opt, kgo.Rack("r")}
		require.NoError(t, CheckOptions(opts), name)
		usable := UsableOptions(opts, slog.New(slog.NewTextHandler(&logged, nil)))
		require.Len(t, usable, 1, name)
		require.Equal(t, "Rack", optionName(usable[0]))
		require.Contains(t, logged.String(), "option=kgo."+name+" ")
	}
}

func TestCheckOptionsValidatesOptionsTogether(t *testing.T) {
	require.NoError(t, CheckOptions(append(RequestSize(64<<10), kgo.DialTLS(), kgo.ProducerLinger(time.Second))))
	require.ErrorContains(t, CheckOptions([]kgo.Opt{kgo.Rack("r"), kgo.ProducerLinger(time.Hour)}), "kgo.ProducerLinger: linger 1h0m0s")
	require.EqualError(t, CheckOptions([]kgo.Opt{kgo.Rack("r"), nil}), "Config.Client[1] is nil")
}

func TestSizeLimit(t *testing.T) {
	for name, c := range map[string]struct {
		opts        []kgo.Opt
		topic, want int32
	}{
		"no options":              {nil, 8 << 20, 8 << 20},
		"unknown topic limit":     {nil, 0, 0},
		"large request size":      {RequestSize(4 << 20), 8 << 20, 4<<20 - requestOverhead},
		"small request size":      {RequestSize(64 << 10), 0, 63 << 10},
		"topic below the request": {RequestSize(4 << 20), 1 << 20, 1 << 20},
		"batch size":              {[]kgo.Opt{kgo.ProducerBatchMaxBytes(defaultBatchBytes)}, 8 << 20, defaultBatchBytes},
		"buffer size":             {[]kgo.Opt{kgo.MaxBufferedBytes(5000)}, 8 << 20, 5000},
	} {
		cl, err := inspect(c.opts...)
		require.NoError(t, err, name)
		topic := flow.Topic{MaxBytes: c.topic}
		sizeLimit(cl)(&topic)
		cl.Close()
		require.Equal(t, c.want, topic.MaxBytes, name)
		require.Equal(t, c.want != c.topic, topic.ClientLimited, name)
	}
}
