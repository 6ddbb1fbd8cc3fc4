package acl

import (
	"context"
	"errors"
	"fmt"
	"math"
	"slices"
	"sync"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"golang.org/x/sync/errgroup"
)

// Missing returns the ACLs that the client lacks, split into required (needed) and optional (useful) ones. It changes
// nothing on the cluster. The error lists the checks that failed; those permissions are assumed to be granted.
//
// Metadata responses include the authorized operations of topics, even nonexistent ones (KIP-430). Brokers report them
// for groups only if the group exists, and never for transactional IDs. Those resources are probed with invalid
// requests, which works because a broker authorizes a request before validating it.
func Missing(ctx context.Context, cl *kgo.Client, app *App) (needed, useful []Permission, err error) {
	perms := app.Permissions()
	lacks := make([][]string, len(perms)) // denied resources, indexed like perms
	var topics map[string]topicAccess
	var topicsErr error
	var errs []error
	var mu sync.Mutex // guards errs and the non-topic entries of lacks
	var g errgroup.Group
	g.SetLimit(16)
	g.Go(func() error {
		topics, topicsErr = topicsLacking(ctx, cl, perms, lacks)
		return nil
	})
	broker, brokerErr := respondingBroker(ctx, cl)
	for i, r := range perms {
		probe := map[kmsg.ACLResourceType]func(ctx context.Context, to *kgo.Broker, group, name string) error{
			kmsg.ACLResourceTypeGroup: probeGroupRead, kmsg.ACLResourceTypeTransactionalId: probeTxnIDWrite,
		}[r.Kind]
		if probe == nil {
			continue
		}
		for _, name := range r.Of {
			g.Go(func() error {
				err := brokerErr
				if err == nil {
					err = probe(ctx, broker, app.Name, name)
				}
				mu.Lock()
				defer mu.Unlock()
				if errors.Is(err, kinds[r.Kind].refusal) {
					lacks[i] = append(lacks[i], name)
				} else if err != nil {
					errs = append(errs, fmt.Errorf("%s %s: %w", kinds[r.Kind].one, name, err))
				}
				return nil
			})
		}
	}
	_ = g.Wait() // errors are collected in errs and topicsErr
	var missing []Permission
	for i, r := range perms {
		slices.Sort(lacks[i])
		if r.Of = lacks[i]; len(r.Of) == 0 {
			continue
		}
		if r.Operation == kmsg.ACLOperationWrite && slices.ContainsFunc(r.Of, func(name string) bool { return topics[name].hidden }) {
			r.Without = "" // required: without it, even the partition count is hidden
		}
		missing = append(missing, r)
	}
	needed, useful = split(missing)
	return needed, useful, errors.Join(append(errs, topicsErr)...)
}

// respondingBroker returns a broker that is up. Probes need not go to a coordinator, because brokers authorize a request before
// they check whether they are responsible for it. Looking a coordinator up would make a new cluster create its internal topics.
func respondingBroker(ctx context.Context, cl *kgo.Client) (*kgo.Broker, error) {
	answer := cl.RequestSharded(ctx, kmsg.NewPtrApiVersionsRequest())[0] // there is always at least one shard
	return cl.Broker(int(answer.Meta.NodeID)), answer.Err
}

// probeGroupRead checks Read on a group by sending a heartbeat for a nonexistent member.
func probeGroupRead(ctx context.Context, to *kgo.Broker, _, group string) error {
	req := kmsg.NewPtrHeartbeatRequest()
	req.Group = group
	resp, err := to.RetriableRequest(ctx, req)
	if err != nil {
		return err
	}
	if err := kerr.ErrorForCode(resp.(*kmsg.HeartbeatResponse).ErrorCode); errors.Is(err, kerr.GroupAuthorizationFailed) {
		return err
	}
	// On Kafka, any other error means that authorization succeeded. Other brokers may look for the group first, so also check
	// Describe, which Read implies.
	describe := kmsg.NewPtrDescribeGroupsRequest()
	describe.Groups = []string{group}
	if resp, err = to.RetriableRequest(ctx, describe); err != nil {
		return err
	}
	for _, g := range resp.(*kmsg.DescribeGroupsResponse).Groups {
		if g.ErrorCode == kerr.GroupAuthorizationFailed.Code {
			return kerr.GroupAuthorizationFailed
		}
	}
	return nil
}

// ProbeProducerID is the producer ID in probes. Brokers assign IDs counting up from 0, so no producer has it.
const ProbeProducerID = math.MaxInt64

// probeTxnIDWrite checks Write on a transactional ID by sending AddOffsetsToTxn for a nonexistent producer. Unlike InitProducerID,
// this request cannot bump the epoch, and so cannot fence a running instance, whatever a broker fails to validate.
func probeTxnIDWrite(ctx context.Context, to *kgo.Broker, group, id string) error {
	req := kmsg.NewPtrAddOffsetsToTxnRequest()
	req.TransactionalID, req.Group, req.ProducerID = id, group, ProbeProducerID
	resp, err := to.RetriableRequest(ctx, req)
	if err != nil {
		return err
	}
	err = kerr.ErrorForCode(resp.(*kmsg.AddOffsetsToTxnResponse).ErrorCode)
	if errors.Is(err, kerr.TransactionalIDAuthorizationFailed) {
		return err
	}
	return nil
}

// topicAccess is what a Metadata response reveals about the client's access to a topic.
type topicAccess struct {
	allowed int32 // bit set of authorized operations; 0 if not reported
	absent  bool
	hidden  bool // the client may not describe, read, write, alter or delete the topic
}

// may reports whether op is authorized. It returns true if that is unknown.
func (s topicAccess) may(op kmsg.ACLOperation) bool {
	if s.hidden {
		return op == kmsg.ACLOperationCreate || op == kmsg.ACLOperationDescribeConfigs // not known
	}
	return s.allowed == 0 || s.allowed&(1<<op) != 0
}

// topicsLacking adds the denied topics of each topic permission to lacks, and returns the access to every topic.
func topicsLacking(ctx context.Context, cl *kgo.Client, perms []Permission, lacks [][]string) (map[string]topicAccess, error) {
	topics, err := fetchTopicAccess(ctx, cl, perms)
	if err != nil {
		return nil, err
	}
	var errs []error
	for i, r := range perms {
		if r.Kind != kmsg.ACLResourceTypeTopic {
			continue
		}
		var probe []string // topics that need a separate probe
		for _, name := range r.Of {
			t := topics[name]
			switch {
			case r.Operation == kmsg.ACLOperationCreate: // Create on the cluster also grants it
				if t.hidden || t.absent && !t.may(r.Operation) {
					probe = append(probe, name)
				}
			case t.hidden && r.Operation == kmsg.ACLOperationDescribeConfigs:
				probe = append(probe, name)
			case !t.may(r.Operation):
				lacks[i] = append(lacks[i], name)
			}
		}
		if len(probe) == 0 {
			continue
		}
		denied, err := topicProbes[r.Operation](ctx, cl, probe)
		lacks[i], errs = append(lacks[i], denied...), append(errs, err)
	}
	return topics, errors.Join(errs...)
}

// fetchTopicAccess fetches the authorized operations of the topics named in perms.
func fetchTopicAccess(ctx context.Context, cl *kgo.Client, perms []Permission) (map[string]topicAccess, error) {
	req, topics := kmsg.NewPtrMetadataRequest(), map[string]topicAccess{}
	req.IncludeTopicAuthorizedOperations = true
	req.Topics = []kmsg.MetadataRequestTopic{} // nil would request all topics
	for _, r := range perms {
		for _, name := range r.Of {
			if _, asked := topics[name]; asked || r.Kind != kmsg.ACLResourceTypeTopic {
				continue
			}
			topics[name] = topicAccess{}
			t := kmsg.NewMetadataRequestTopic()
			t.Topic = &name
			req.Topics = append(req.Topics, t)
		}
	}
	resp, err := req.RequestWith(ctx, cl)
	if err != nil {
		return nil, fmt.Errorf("fetching topic metadata: %w", err)
	}
	for _, t := range resp.Topics {
		if t.Topic == nil {
			continue
		}
		err := kerr.ErrorForCode(t.ErrorCode)
		s := topicAccess{absent: errors.Is(err, kerr.UnknownTopicOrPartition), hidden: errors.Is(err, kerr.TopicAuthorizationFailed)}
		if t.AuthorizedOperations > 0 && t.AuthorizedOperations&(1<<kmsg.ACLOperationDescribe) != 0 { // otherwise not reported
			s.allowed = t.AuthorizedOperations
		}
		topics[*t.Topic] = s
	}
	return topics, nil
}

// topicProbes holds a probe for each operation that topic metadata may not cover. A probe returns the topics for which
// the operation is denied.
var topicProbes = map[kmsg.ACLOperation]func(context.Context, *kgo.Client, []string) ([]string, error){
	kmsg.ACLOperationCreate: func(ctx context.Context, cl *kgo.Client, names []string) (refused []string, err error) {
		req := kmsg.NewPtrCreateTopicsRequest()
		req.ValidateOnly = true
		for _, name := range names {
			t := kmsg.NewCreateTopicsRequestTopic()
			t.Topic, t.NumPartitions, t.ReplicationFactor = name, 1, -1
			req.Topics = append(req.Topics, t)
		}
		resp, err := req.RequestWith(ctx, cl)
		if err != nil {
			return nil, fmt.Errorf("cannot check the permission to create topics: %w", err)
		}
		for _, t := range resp.Topics {
			if denied(t.ErrorCode) {
				refused = append(refused, t.Topic)
			}
		}
		return refused, nil
	},
	kmsg.ACLOperationDescribeConfigs: func(ctx context.Context, cl *kgo.Client, names []string) (refused []string, err error) {
		req := kmsg.NewPtrDescribeConfigsRequest()
		for _, name := range names {
			r := kmsg.NewDescribeConfigsRequestResource()
			r.ResourceType, r.ResourceName, r.ConfigNames = kmsg.ConfigResourceTypeTopic, name, []string{"max.message.bytes"}
			req.Resources = append(req.Resources, r)
		}
		resp, err := req.RequestWith(ctx, cl)
		if err != nil {
			return nil, fmt.Errorf("describing topic configurations: %w", err)
		}
		for _, r := range resp.Resources {
			if denied(r.ErrorCode) {
				refused = append(refused, r.ResourceName)
			}
		}
		return refused, nil
	},
}

func denied(code int16) bool {
	err := kerr.ErrorForCode(code)
	return errors.Is(err, kerr.TopicAuthorizationFailed) || errors.Is(err, kerr.ClusterAuthorizationFailed)
}
