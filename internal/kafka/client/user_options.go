package client

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"reflect"
	"regexp"
	"runtime"
	"slices"

	"github.com/twmb/franz-go/pkg/kgo"
)

// Reasons that several unsupported options share.
const (
	ownGroup   = "Weir manages the consumer group itself"
	ownOffsets = "Weir sets and commits offsets itself"
	ownTopics  = "the topology determines the topics"
	ownWrites  = "the processing guarantee determines how records are written"
	noShares   = "Weir does not use share groups"
)

// unsupportedOptions maps the franz-go options that a user cannot set to the reason or the remedy. Every other option
// is honored, so code that creates a client must put its own value for it before the user's options.
var unsupportedOptions = map[string]string{
	"SeedBrokers":        "use Config.Brokers",
	"ConsumerGroup":      "use Config.ID",
	"InstanceID":         "use Config.Instance",
	"TransactionalID":    "Weir derives it from Config.ID",
	"TransactionTimeout": "use Config.TransactionTimeout",
	"SessionTimeout":     "use Config.SessionTimeout",

	"Balancers": ownGroup, "ServerSideBalancer": ownGroup, "BalanceRacks": ownGroup, "RebalanceTimeout": ownGroup,
	"HeartbeatInterval": ownGroup, "OnPartitionsAssigned": ownGroup, "OnPartitionsRevoked": ownGroup,
	"OnPartitionsLost": ownGroup, "OnPartitionsCallbackBlocked": ownGroup,

	"ConsumeStartOffset": ownOffsets, "ConsumeResetOffset": ownOffsets, "AdjustFetchOffsetsFn": ownOffsets,
	"DisableAutoCommit": ownOffsets, "GreedyAutoCommit": ownOffsets, "AutoCommitMarks": ownOffsets,
	"AutoCommitInterval": ownOffsets, "AutoCommitCallback": ownOffsets,

	"ConsumeTopics": ownTopics, "ConsumePartitions": ownTopics, "ConsumeRegex": ownTopics, "ConsumeExcludeTopics": ownTopics,
	"DefaultProduceTopic": ownTopics, "DefaultProduceTopicAlways": ownTopics,

	"RequiredAcks": ownWrites, "DisableIdempotentWrite": ownWrites, "AllowIdempotentProduceCancellation": ownWrites,
	"MaxProduceRequestsInflightPerBroker": ownWrites, "ManualFlushing": ownWrites,

	"ShareGroup": noShares, "ShareMaxRecords": noShares, "ShareMaxRecordsStrict": noShares, "ShareAckCallback": noShares,

	"RecordPartitioner":     "Weir chooses partitions itself",
	"RackAwarePartitioning": "Weir chooses partitions itself",
	"FetchIsolationLevel":   "Weir always reads committed records",
	"WithPools":             "Weir keeps using the bytes of a record after it has recycled the record",
}

// rejectedOptions lists the unsupported options that are an error if they differ from franz-go's default. The list
// must not grow, because programs that pass one of the others must keep starting.
var rejectedOptions = []string{
	"SeedBrokers", "ConsumerGroup", "InstanceID", "TransactionalID", "TransactionTimeout", "ConsumeTopics",
	"ConsumePartitions", "ConsumeRegex", "Balancers", "SessionTimeout", "RebalanceTimeout", "HeartbeatInterval",
	"RecordPartitioner", "FetchIsolationLevel", "ConsumeResetOffset", "RequiredAcks", "DisableIdempotentWrite",
	"AutoCommitMarks", "GreedyAutoCommit", "ShareGroup",
}

// CheckOptions returns an error that names each option of Config.Client that is invalid or would break the processing
// guarantees. It opens no connections.
func CheckOptions(opts []kgo.Opt) error {
	if i := slices.Index(opts, nil); i >= 0 {
		return fmt.Errorf("Config.Client[%d] is nil", i)
	}
	defaults, err := inspect()
	if err != nil {
		return err
	}
	defer defaults.Close()
	var errs []error
	for _, opt := range opts {
		if name := rejectedName(defaults, opt); name != "" {
			errs = append(errs, fmt.Errorf("Config.Client must not contain kgo.%s: %s", name, unsupportedOptions[name]))
		}
	}
	if len(errs) > 0 {
		return errors.Join(errs...)
	}
	// The options are validated together, because some limits depend on each other.
	usable := UsableOptions(opts, slog.New(slog.DiscardHandler))
	if err := kgo.ValidateOpts(usable...); err != nil {
		for _, opt := range usable {
			if alone := kgo.ValidateOpts(opt); alone != nil && alone.Error() == err.Error() {
				return fmt.Errorf("invalid Kafka client option in Config.Client: kgo.%s: %w", optionName(opt), err)
			}
		}
		return fmt.Errorf("invalid Kafka client options in Config.Client: %w", err)
	}
	return nil
}

// rejectedName returns the name of opt if it must be rejected, and "" otherwise. It compares values through franz-go's
// API, so the guarantees do not depend on optionName.
func rejectedName(defaults *kgo.Client, opt kgo.Opt) string {
	probe, err := inspect(opt)
	if err != nil {
		if name := optionName(opt); unsupportedOptions[name] != "" {
			return name
		}
		return ""
	}
	defer probe.Close()
	for _, name := range rejectedOptions {
		if fmt.Sprint(defaults.OptValues(name)) != fmt.Sprint(probe.OptValues(name)) {
			return name
		}
	}
	return ""
}

// sharedDefaults are options that franz-go allocates per client, so they only compare equal if all clients are given
// the same values.
var sharedDefaults = []kgo.Opt{kgo.Balancers(kgo.CooperativeStickyBalancer()), kgo.RecordPartitioner(kgo.ManualPartitioner())}

// inspect returns a client that cannot connect, for reading the values of options.
func inspect(opts ...kgo.Opt) (*kgo.Client, error) {
	offline := []kgo.Opt{
		kgo.DialTLSConfig(nil), kgo.Dialer(func(context.Context, string, string) (net.Conn, error) { return nil, net.ErrClosed }),
	}
	return NewKgo(slices.Concat(sharedDefaults, opts, offline)...)
}

// UsableOptions returns a copy of the options of Config.Client without the unsupported ones, and logs a warning for
// each of those.
func UsableOptions(opts []kgo.Opt, log *slog.Logger) []kgo.Opt {
	return slices.Clip(withSharedCompressor(slices.DeleteFunc(slices.Clone(opts), func(opt kgo.Opt) bool {
		name := optionName(opt)
		reason, unsupported := unsupportedOptions[name]
		if unsupported {
			log.Warn("ignoring an option in Config.Client", "option", "kgo."+name, "reason", reason)
		}
		return unsupported
	})))
}

// withSharedCompressor makes opts safe for creating clients concurrently. Otherwise each kgo.NewClient would build a compressor, and
// thereby write to the slice of codecs inside the kgo.ProducerBatchCompression option.
func withSharedCompressor(opts []kgo.Opt) []kgo.Opt {
	compression := optionsNamed(opts, "ProducerBatchCompression", "WithCompressor")
	if len(compression) == 0 {
		return opts
	}
	probe, err := inspect(compression...)
	if err != nil { // CheckOptions reports it
		return opts
	}
	defer probe.Close()
	if compressor, ok := probe.OptValue(kgo.WithCompressor).(kgo.Compressor); ok {
		return append(opts, kgo.WithCompressor(compressor))
	}
	return append(opts, kgo.ProducerBatchCompression()) // no compression, and no slice to write to
}

// optionsNamed returns the options that one of the named franz-go functions created, in their order.
func optionsNamed(opts []kgo.Opt, names ...string) []kgo.Opt {
	return slices.DeleteFunc(slices.Clone(opts), func(opt kgo.Opt) bool { return !slices.Contains(names, optionName(opt)) })
}

// closureOwner matches the function that encloses a closure in a symbol such as "kgo.Rack.func1".
var closureOwner = regexp.MustCompile(`\.([A-Z]\w*)(?:\.func\d+|\.\d+)+(?:#.*)?$`)

// optionName returns the name of the franz-go function that created opt, or "" if it is unknown. An option is a struct
// that holds one closure, and franz-go has no API that identifies it.
func optionName(opt kgo.Opt) string {
	v := reflect.ValueOf(opt)
	if v.Kind() != reflect.Struct || v.NumField() != 1 || v.Field(0).Kind() != reflect.Func {
		return ""
	}
	if match := closureOwner.FindStringSubmatch(runtime.FuncForPC(v.Field(0).Pointer()).Name()); match != nil {
		return match[1]
	}
	return ""
}
