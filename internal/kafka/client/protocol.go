package client

import (
	"fmt"
	"slices"
	"strings"
	"sync/atomic"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/kversion"

	"github.com/weirstream/weir/internal/data/remedy"
)

// TxnProtocol is a version of Kafka's transaction protocol.
type TxnProtocol string

const (
	// TxnV1 is the original protocol, of Kafka 3 and of transaction.version 0 and 1. Successive transactions share a
	// producer epoch, so the client must keep a late request of one transaction from acting on the next.
	TxnV1 TxnProtocol = "v1"
	// TxnV2 is the protocol of transaction.version 2 (KIP-890), in which every transaction has its own epoch.
	TxnV2 TxnProtocol = "v2"
)

// Capabilities are the request versions and features that both the brokers and the user's kgo.MaxVersions allow. They are
// safe for concurrent use.
type Capabilities struct {
	brokers            map[kmsg.Key]kmsg.ApiVersionsResponseApiKey
	allowed            *kversion.Versions // never modified
	transactionVersion int16
	fellBack           atomic.Bool // a transaction ended without the epoch bump of TxnV2
}

// NewCapabilities combines a broker's ApiVersions response with the version limits of the client that received it.
func NewCapabilities(cl *kgo.Client, resp *kmsg.ApiVersionsResponse) *Capabilities {
	c := &Capabilities{brokers: map[kmsg.Key]kmsg.ApiVersionsResponseApiKey{}, allowed: versionLimits(cl)}
	for _, k := range resp.ApiKeys {
		c.brokers[kmsg.Key(k.ApiKey)] = k
	}
	for _, f := range resp.FinalizedFeatures {
		if f.Name == "transaction.version" {
			c.transactionVersion = f.MaxVersionLevel
		}
	}
	return c
}

// versionLimits returns a copy of the version limits of a client.
func versionLimits(cl *kgo.Client) *kversion.Versions {
	limits, _ := cl.OptValue(kgo.MaxVersions).(*kversion.Versions)
	if limits == nil {
		limits = kversion.Stable()
	}
	copied := new(kversion.Versions)
	limits.EachMaxKeyVersion(copied.SetMaxKeyVersion)
	return copied
}

// TxnV1Versions returns the version limits of a client, lowered to TxnV1.
func TxnV1Versions(cl *kgo.Client) *kversion.Versions {
	v := versionLimits(cl)
	limitToTxnV1(v)
	return v
}

func limitToTxnV1(v *kversion.Versions) {
	for _, r := range firstOfTxnV2 {
		lowerLimit(v, r.key, r.version-1)
	}
}

func lowerLimit(v *kversion.Versions, key kmsg.Key, version int16) {
	if limit, ok := v.LookupMaxKeyVersion(int16(key)); ok && limit > version {
		v.SetMaxKeyVersion(int16(key), version)
	}
}

// A requestVersion is a version of a request type.
type requestVersion struct {
	key     kmsg.Key
	version int16
}

var (
	// requiredAlways provides record headers, idempotent writes and static group membership (KIP-345, Kafka 2.4).
	requiredAlways = []requestVersion{
		{kmsg.Produce, 3}, {kmsg.Fetch, 4}, {kmsg.ListOffsets, 2}, {kmsg.InitProducerID, 0}, {kmsg.JoinGroup, 5}, {kmsg.SyncGroup, 3},
		{kmsg.Heartbeat, 3}, {kmsg.LeaveGroup, 3}, {kmsg.OffsetCommit, 7},
	}
	// requiredForTransactions fences zombie workers by group generation (KIP-447, Kafka 2.5).
	requiredForTransactions = []requestVersion{
		{kmsg.InitProducerID, 3}, {kmsg.AddPartitionsToTxn, 0}, {kmsg.AddOffsetsToTxn, 0}, {kmsg.TxnOffsetCommit, 3}, {kmsg.EndTxn, 0},
		{kmsg.OffsetFetch, 7},
	}
	// firstOfTxnV2 are the versions from which requests have the meaning that KIP-890 gives them.
	firstOfTxnV2 = []requestVersion{{kmsg.Produce, 12}, {kmsg.TxnOffsetCommit, 5}, {kmsg.EndTxn, 5}}
)

func (c *Capabilities) brokersSupport(r requestVersion) bool {
	k, ok := c.brokers[r.key]
	return ok && k.MaxVersion >= r.version
}

func (c *Capabilities) userAllows(r requestVersion) bool {
	limit, ok := c.allowed.LookupMaxKeyVersion(int16(r.key))
	return ok && limit >= r.version
}

// Supports reports whether a request can be sent in the given version or a newer one.
func (c *Capabilities) Supports(key kmsg.Key, version int16) bool {
	r := requestVersion{key, version}
	return c.brokersSupport(r) && c.userAllows(r)
}

// ValidatesEpochs reports whether a consumer may be given a position with a leader epoch. franz-go validates it with
// OffsetForLeaderEpoch, and never fetches the partition from brokers that lack that request.
func (c *Capabilities) ValidatesEpochs() bool { return c.Supports(kmsg.OffsetForLeaderEpoch, 2) }

// Check returns an error that lists the requests that the processing guarantee needs and that cannot be sent.
func (c *Capabilities) Check(exactlyOnce bool) error {
	if err := c.require(requiredAlways, "Weir"); err != nil || !exactlyOnce {
		return err
	}
	return c.require(requiredForTransactions, "exactly-once", "set guarantee to at_least_once (Config.Guarantee)")
}

func (c *Capabilities) require(requests []requestVersion, subject string, alternatives ...string) error {
	var unsupported, forbidden []string
	for _, r := range requests {
		name := fmt.Sprintf("%s v%d", r.key.Name(), r.version)
		if !c.brokersSupport(r) {
			unsupported = append(unsupported, name)
		} else if !c.userAllows(r) {
			forbidden = append(forbidden, name)
		}
	}
	switch {
	case unsupported != nil:
		cause := fmt.Sprintf("the brokers do not support requests that %s needs (%s)", subject, strings.Join(unsupported, ", "))
		return remedy.NewProblem(cause, slices.Insert(alternatives, 0, "use Kafka 3.7 or newer")...)
	case forbidden != nil:
		cause := fmt.Sprintf("kgo.MaxVersions in Config.Client excludes requests that %s needs (%s)", subject, strings.Join(forbidden, ", "))
		return remedy.NewProblem(cause, slices.Insert(alternatives, 0, "raise or remove it")...)
	}
	return nil
}

// TxnProtocol returns the protocol for new clients. TxnV1 works on every cluster, also after transaction.version is raised.
func (c *Capabilities) TxnProtocol() TxnProtocol {
	if c.transactionVersion < 2 || c.fellBack.Load() {
		return TxnV1
	}
	for _, r := range firstOfTxnV2 {
		if !c.Supports(r.key, r.version) {
			return TxnV1
		}
	}
	return TxnV2
}

// TxnWarning describes a risk of exactly-once on these brokers, or returns "". No request reveals whether brokers verify
// that a write belongs to an open transaction, so it goes by Produce v10, which came with the same release.
func (c *Capabilities) TxnWarning() string {
	if c.brokersSupport(requestVersion{kmsg.Produce, 10}) {
		return ""
	}
	return "the brokers are older than Kafka 3.7 or are another implementation, and may not reject late transactional writes " +
		"(KIP-890); a delayed request can then leave a hanging transaction, which blocks consumers until streamrun txn aborts it"
}

// workerVersions returns the version limits of a worker's client.
func (c *Capabilities) workerVersions(protocol TxnProtocol) *kversion.Versions {
	v := new(kversion.Versions)
	c.allowed.EachMaxKeyVersion(v.SetMaxKeyVersion)
	// franz-go fetches the committed offsets of all newly assigned partitions in one request and consumes none until it
	// returns, although the worker sets its own positions. Newer versions block while any offset is in an open
	// transaction, and omit topics whose IDs a broker does not know yet.
	const neverWaits = 6
	if c.brokers[kmsg.OffsetFetch].MinVersion <= neverWaits {
		lowerLimit(v, kmsg.OffsetFetch, neverWaits)
	}
	if protocol == TxnV1 { // otherwise franz-go would change protocols when transaction.version is raised
		limitToTxnV1(v)
	}
	return v
}
