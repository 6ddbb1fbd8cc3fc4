package client

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"strconv"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
)

// With these settings, a topic loses no acknowledged record with one broker, and stays writable. Kafka's default for both is 1.
const (
	durableReplicas = 3
	durableInSync   = 2
	minInSync       = "min.insync.replicas"
)

// CreateDurableTopic is kadm.Client.CreateTopic for a topic that must survive the loss of a broker. It raises the defaults for the
// replication factor and min.insync.replicas as far as the brokers accept that, and keeps what the caller specifies.
func CreateDurableTopic(
	ctx context.Context, admin *kadm.Client, partitions int32, replication int16, configs map[string]*string, name string,
) (kadm.CreateTopicResponse, error) {
	brokers, err := admin.ListBrokers(ctx)
	if err != nil {
		return kadm.CreateTopicResponse{}, err
	}
	if len(brokers) < durableInSync { // the list omits a broker that is restarting, which can still be assigned a replica
		return admin.CreateTopic(ctx, partitions, replication, configs, name)
	}
	dryRun, err := admin.ValidateCreateTopics(ctx, partitions, replication, configs, name)
	if err != nil && !Permanent(err) {
		return kadm.CreateTopicResponse{}, err
	}
	defaults, replicas := dryRun[name], replication // a rejected dry run reports no defaults
	if replicas < 0 {
		replicas = max(defaults.ReplicationFactor, durableReplicas)
	}
	var attempts []map[string]*string
	if replicas >= durableReplicas && configs[minInSync] == nil && defaultInSync(defaults) < durableInSync {
		preferred := map[string]*string{minInSync: new(strconv.Itoa(durableInSync))}
		maps.Copy(preferred, configs)
		attempts = append(attempts, preferred)
	}
	if replicas != replication {
		attempts = append(attempts, configs)
	}
	for _, attempt := range attempts {
		resp, err := admin.CreateTopic(ctx, partitions, replicas, attempt, name)
		if !errors.Is(err, kerr.InvalidReplicationFactor) && !IsConfigRejected(err) {
			return resp, err
		}
	}
	return admin.CreateTopic(ctx, partitions, replication, configs, name)
}

// DurableSettings adds to the settings of a topic what CreateDurableTopic prefers, for an administrator who creates it instead.
func DurableSettings(brokers int, replication int16, configs map[string]string) (int16, map[string]string) {
	if replication < 0 && brokers >= durableReplicas {
		replication = durableReplicas
	}
	if replication < durableReplicas {
		return replication, configs
	}
	durable := map[string]string{minInSync: strconv.Itoa(durableInSync)}
	maps.Copy(durable, configs)
	return replication, durable
}

func defaultInSync(dryRun kadm.CreateTopicResponse) int {
	config := dryRun.Configs[minInSync]
	n, _ := strconv.Atoi(config.MaybeValue())
	return cmp.Or(n, 1)
}
