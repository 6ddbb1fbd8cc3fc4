package acl

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"golang.org/x/sync/errgroup"
)

// Missing finds out which rights a client lacks: those that the app cannot run
// without, and others. It changes nothing on the cluster. An error says what could
// not be asked; what is not known is taken for granted.
//
// Brokers tell of topics what one may do with them, also of those that do not exist
// (Metadata, KIP-430). Of groups they tell only if they exist, and of transactional
// ids nothing. There, what takes the right is asked for in a way that can do
// nothing: a broker looks at the rights first.
func Missing(ctx context.Context, cl *kgo.Client, app *App) (needed, useful []Right, err error) {
	rights := app.Rights()
	lacks := make([][]string, len(rights)) // resources, by right
	var topics map[string]shown
	var topicsErr error
	var errs []error
	var mu sync.Mutex // guards lacks of others than topics, and errs
	var g errgroup.Group
	g.SetLimit(16)
	g.Go(func() error {
		topics, topicsErr = topicsLacking(ctx, cl, rights, lacks)
		return nil
	})
	for i, r := range rights {
		ask := map[kmsg.ACLResourceType]func(context.Context, *kgo.Client, string) error{
			kmsg.ACLResourceTypeGroup: readGroup, kmsg.ACLResourceTypeTransactionalId: writeID,
		}[r.Kind]
		if ask == nil {
			continue
		}
		for _, name := range r.Of {
			g.Go(func() error {
				err := ask(ctx, cl, name)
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
	_ = g.Wait() // the errors are kept
	var missing []Right
	for i, r := range rights {
		slices.Sort(lacks[i])
		if r.Of = lacks[i]; len(r.Of) == 0 {
			continue
		}
		if r.Operation == kmsg.ACLOperationWrite && slices.ContainsFunc(r.Of, func(name string) bool { return topics[name].hidden }) {
			r.Without = "" // not even the number of partitions can be known
		}
		missing = append(missing, r)
	}
	needed, useful = split(missing)
	return needed, useful, errors.Join(append(errs, topicsErr)...)
}

// readGroup sends the heartbeat of a member that there is not.
func readGroup(ctx context.Context, cl *kgo.Client, group string) error {
	req := kmsg.NewPtrHeartbeatRequest()
	req.Group = group
	resp, err := req.RequestWith(ctx, cl)
	if err != nil {
		return err
	}
	if err := kerr.ErrorForCode(resp.ErrorCode); errors.Is(err, kerr.GroupAuthorizationFailed) {
		return err
	}
	return nil // whatever else is wrong with it
}

// writeID asks for a producer whose transactions may take no time, which brokers
// refuse to everybody.
func writeID(ctx context.Context, cl *kgo.Client, id string) error {
	req := kmsg.NewPtrInitProducerIDRequest()
	req.TransactionalID, req.TransactionTimeoutMillis = &id, 0
	resp, err := req.RequestWith(ctx, cl)
	if err != nil {
		return err
	}
	if err := kerr.ErrorForCode(resp.ErrorCode); errors.Is(err, kerr.TransactionalIDAuthorizationFailed) {
		return err
	}
	return nil
}

// A shown topic is one as the brokers show it.
type shown struct {
	allowed int32 // operations, as bits; 0 if they are not told
	absent  bool
	hidden  bool // from those who may neither describe, read, write, alter nor delete it
}

// may reports whether an operation is allowed, as far as that is known.
func (s shown) may(op kmsg.ACLOperation) bool {
	if s.hidden {
		return op == kmsg.ACLOperationCreate || op == kmsg.ACLOperationDescribeConfigs // not known
	}
	return s.allowed == 0 || s.allowed&(1<<op) != 0
}

// topicsLacking notes which topics lack each of the rights that are about topics, and returns what is shown of them.
func topicsLacking(ctx context.Context, cl *kgo.Client, rights []Right, lacks [][]string) (map[string]shown, error) {
	topics, err := show(ctx, cl, rights)
	if err != nil {
		return nil, err
	}
	var errs []error
	for i, r := range rights {
		if r.Kind != kmsg.ACLResourceTypeTopic {
			continue
		}
		var ask []string // of which topics the right must be asked for
		for _, name := range r.Of {
			t := topics[name]
			switch {
			case r.Operation == kmsg.ACLOperationCreate: // which the right to create any topic gives too
				if t.hidden || t.absent && !t.may(r.Operation) {
					ask = append(ask, name)
				}
			case t.hidden && r.Operation == kmsg.ACLOperationDescribeConfigs:
				ask = append(ask, name)
			case !t.may(r.Operation):
				lacks[i] = append(lacks[i], name)
			}
		}
		if len(ask) == 0 {
			continue
		}
		refused, err := askFor[r.Operation](ctx, cl, ask)
		lacks[i], errs = append(lacks[i], refused...), append(errs, err)
	}
	return topics, errors.Join(errs...)
}

// show asks for the topics that rights are about.
func show(ctx context.Context, cl *kgo.Client, rights []Right) (map[string]shown, error) {
	req, topics := kmsg.NewPtrMetadataRequest(), map[string]shown{}
	req.IncludeTopicAuthorizedOperations = true
	req.Topics = []kmsg.MetadataRequestTopic{} // nil is all
	for _, r := range rights {
		for _, name := range r.Of {
			if _, asked := topics[name]; asked || r.Kind != kmsg.ACLResourceTypeTopic {
				continue
			}
			topics[name] = shown{}
			t := kmsg.NewMetadataRequestTopic()
			t.Topic = &name
			req.Topics = append(req.Topics, t)
		}
	}
	resp, err := req.RequestWith(ctx, cl)
	if err != nil {
		return nil, fmt.Errorf("topics: %w", err)
	}
	for _, t := range resp.Topics {
		if t.Topic == nil {
			continue
		}
		err := kerr.ErrorForCode(t.ErrorCode)
		s := shown{absent: errors.Is(err, kerr.UnknownTopicOrPartition), hidden: errors.Is(err, kerr.TopicAuthorizationFailed)}
		if t.AuthorizedOperations > 0 && t.AuthorizedOperations&(1<<kmsg.ACLOperationDescribe) != 0 { // else it says nothing
			s.allowed = t.AuthorizedOperations
		}
		topics[*t.Topic] = s
	}
	return topics, nil
}

// askFor finds out which of the topics one may not do something to that brokers do
// not tell of.
var askFor = map[kmsg.ACLOperation]func(context.Context, *kgo.Client, []string) ([]string, error){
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
			return nil, fmt.Errorf("the creation of topics: %w", err)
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
			return nil, fmt.Errorf("the configuration of topics: %w", err)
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
