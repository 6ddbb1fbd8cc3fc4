// Package services imitates hosted Kafka services in front of a local broker, so that jobs can be tested under their restrictions.
//
// The profiles follow the vendors' documentation and were not compared with the services. Where the documentation is silent, they
// assume the stricter behavior. They imitate topic rules, request versions and size limits, but not authentication or replication.
//
//	WEIR_TESTS=integration go test ./internal/test/kit/services  # the profiles of one broker version
//	WEIR_TESTS=thorough go test ./internal/test/kit/services     # all profiles
package services

import (
	"fmt"
	"maps"
	"slices"
	"strconv"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/kversion"
)

// A Profile describes how a service differs from Apache Kafka.
type Profile struct {
	Name  string // usable in topic and user names
	Kafka string // version of the broker behind the proxy; empty for the default

	Versions        *kversion.Versions // highest request versions; requests that it lacks keep the broker's
	Missing         []kmsg.Key         // requests that the service does not implement
	MaxRequestBytes int                // the connection is closed on a request of this size or more; 0 for no limit

	// Create is called with the configs of a new topic. It may change them, or reject the topic.
	Create func(configs map[string]string) *Rejection
	// Describe may change the configs that are reported for a topic.
	Describe func(configs map[string]string)

	OnlyGzip              bool // a batch with another codec is rejected
	HidesBrokerConfigs    bool
	AnyTransactionTimeout bool // InitProducerID with a timeout of 0 succeeds
}

// A Rejection is the error for a topic in a CreateTopics response.
type Rejection struct {
	Code    *kerr.Error
	Message string
}

// Names of the topic configs that several profiles concern.
const (
	deleteRetention = "delete.retention.ms"
	timestampAfter  = "message.timestamp.after.max.ms"
	timestampBefore = "message.timestamp.before.max.ms"
)

// Broker versions. Services that are not based on Apache Kafka run on one that has only the original transaction protocol.
const (
	kafka37 = "3.7.2"
	kafka39 = "3.9.2"
)

// The imitated services.
var (
	MSKStandard = Profile{Name: "msk-standard", Kafka: kafka39}

	MSKExpress = Profile{Name: "msk-express", Kafka: kafka39, Create: func(configs map[string]string) *Rejection {
		return rejectAny(configs, kerr.PolicyViolation, "segment.bytes")
	}}

	MSKServerless = Profile{
		Name: "msk-serverless", Kafka: kafka39, HidesBrokerConfigs: true,
		Missing: []kmsg.Key{kmsg.DeleteRecords, kmsg.ListTransactions, kmsg.DescribeTransactions, kmsg.DescribeProducers},
		Create: func(configs map[string]string) *Rejection {
			rejection := rejectAny(configs, kerr.PolicyViolation, except(configs, "cleanup.policy", "compression.type", "max.message.bytes",
				"message.timestamp.type", "message.timestamp.difference.max.ms", "retention.ms", "retention.bytes")...)
			setDefault(configs, "retention.bytes", strconv.Itoa(250<<30))
			return rejection
		},
	}

	ConfluentCloud = Profile{Name: "confluent-cloud", HidesBrokerConfigs: true, Create: func(configs map[string]string) *Rejection {
		if n, err := strconv.ParseInt(configs["segment.bytes"], 10, 64); err == nil && n < 50<<20 {
			return &Rejection{kerr.PolicyViolation, "segment.bytes must be at least 52428800"}
		}
		if n, _ := strconv.ParseInt(configs[deleteRetention], 10, 64); n > 60566400000 {
			return &Rejection{kerr.PolicyViolation, "delete.retention.ms must be at most 60566400000"}
		}
		return nil
	}}

	// Redpanda has Tiered Storage enabled, and the request versions of December 2024, which carry no topic IDs.
	Redpanda = Profile{
		Name: "redpanda", Kafka: kafka39, Versions: kversion.V2_7_0(), AnyTransactionTimeout: true,
		Create: func(configs map[string]string) *Rejection {
			const unlimited = 9223372036854
			for _, key := range []string{timestampBefore, timestampAfter} {
				if n, err := strconv.ParseInt(configs[key], 10, 64); err != nil || n > unlimited {
					configs[key] = strconv.Itoa(unlimited)
				}
			}
			return rejectAny(configs, kerr.InvalidConfig, deleteRetention)
		},
		Describe: func(configs map[string]string) { configs[deleteRetention] = "-1" },
	}

	Aiven = Profile{Name: "aiven", Kafka: kafka39}

	Google = Profile{Name: "google", Kafka: kafka37}

	EventHubs = Profile{
		Name: "event-hubs", Kafka: kafka39, MaxRequestBytes: 1_046_528, HidesBrokerConfigs: true, OnlyGzip: true,
		Versions: kversion.V2_7_0(), // without topic IDs
		Missing: []kmsg.Key{kmsg.DeleteRecords, kmsg.OffsetForLeaderEpoch, kmsg.ListTransactions, kmsg.DescribeTransactions,
			kmsg.DescribeProducers},
		Create: func(configs map[string]string) *Rejection {
			ignore(configs, except(configs, "cleanup.policy", "retention.ms", "message.timestamp.type")...)
			configs[timestampAfter], configs[timestampBefore] = "3600000", "7776000000" // 1 hour and 90 days
			return nil
		},
		Describe: func(configs map[string]string) { ignore(configs, deleteRetention, "retention.bytes", "segment.bytes") },
	}

	WarpStream = Profile{
		Name: "warpstream", Kafka: kafka39, Missing: []kmsg.Key{kmsg.DeleteRecords, kmsg.OffsetForLeaderEpoch, kmsg.DescribeProducers},
		Create: func(configs map[string]string) *Rejection {
			ignore(configs, warpStreamIgnores...)
			return nil
		},
		Describe: func(configs map[string]string) { ignore(configs, warpStreamIgnores...) },
	}
)

var warpStreamIgnores = []string{"retention.bytes", "segment.bytes", timestampBefore, timestampAfter}

// All lists the imitated services.
var All = []Profile{MSKStandard, MSKExpress, MSKServerless, ConfluentCloud, Redpanda, Aiven, Google, EventHubs, WarpStream}

// rejectAny rejects a topic that sets one of the configs.
func rejectAny(configs map[string]string, code *kerr.Error, keys ...string) *Rejection {
	for _, key := range keys {
		if _, ok := configs[key]; ok {
			return &Rejection{code, fmt.Sprintf("the config %s cannot be set on this service", key)}
		}
	}
	return nil
}

// except returns the names of the configs other than keys.
func except(configs map[string]string, keys ...string) []string {
	return slices.DeleteFunc(slices.Sorted(maps.Keys(configs)), func(key string) bool { return slices.Contains(keys, key) })
}

func ignore(configs map[string]string, keys ...string) {
	for _, key := range keys {
		delete(configs, key)
	}
}

func setDefault(configs map[string]string, key, value string) {
	if _, ok := configs[key]; !ok {
		configs[key] = value
	}
}
