package services

import (
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// forward sends the request, with any changes made to it, to the broker.
type forward func() (kmsg.Response, error)

// rules holds the requests that profiles can change. All others pass through unparsed.
var rules = map[kmsg.Key]func(*Profile, kmsg.Request, forward) (kmsg.Response, error){
	kmsg.ApiVersions:     (*Profile).apiVersions,
	kmsg.CreateTopics:    (*Profile).createTopics,
	kmsg.DescribeConfigs: (*Profile).describeConfigs,
	kmsg.InitProducerID:  (*Profile).initProducerID,
	kmsg.Produce:         (*Profile).produce,
}

func (p *Profile) highestVersion(key kmsg.Key) (version int16, capped bool) {
	if p.Versions == nil {
		return 0, false
	}
	return p.Versions.LookupMaxKeyVersion(key.Int16())
}

func (p *Profile) apiVersions(_ kmsg.Request, send forward) (kmsg.Response, error) {
	got, err := send()
	if err != nil {
		return nil, err
	}
	resp := got.(*kmsg.ApiVersionsResponse)
	resp.ApiKeys = slices.DeleteFunc(resp.ApiKeys, func(k kmsg.ApiVersionsResponseApiKey) bool {
		return slices.Contains(p.Missing, kmsg.Key(k.ApiKey))
	})
	for i, k := range resp.ApiKeys {
		if highest, capped := p.highestVersion(kmsg.Key(k.ApiKey)); capped {
			resp.ApiKeys[i].MaxVersion = min(k.MaxVersion, highest)
		}
	}
	return resp, nil
}

// createTopics answers for the topics that the profile rejects, and forwards the others. Like Kafka's CreateTopicPolicy, it also
// applies to dry runs.
func (p *Profile) createTopics(request kmsg.Request, send forward) (kmsg.Response, error) {
	if p.Create == nil {
		return send()
	}
	req := request.(*kmsg.CreateTopicsRequest)
	var accepted []kmsg.CreateTopicsRequestTopic
	var rejected []kmsg.CreateTopicsResponseTopic
	for _, topic := range req.Topics {
		configs := map[string]string{}
		for _, c := range topic.Configs {
			configs[c.Name] = *c.Value
		}
		if rejection := p.Create(configs); rejection != nil {
			answer := kmsg.NewCreateTopicsResponseTopic()
			answer.Topic, answer.ErrorCode, answer.ErrorMessage = topic.Topic, rejection.Code.Code, &rejection.Message
			rejected = append(rejected, answer)
			continue
		}
		topic.Configs = nil
		for key, value := range configs {
			topic.Configs = append(topic.Configs, kmsg.CreateTopicsRequestTopicConfig{Name: key, Value: &value})
		}
		accepted = append(accepted, topic)
	}
	resp := req.ResponseKind()
	if req.Topics = accepted; len(accepted) > 0 {
		var err error
		if resp, err = send(); err != nil {
			return nil, err
		}
	}
	created := resp.(*kmsg.CreateTopicsResponse)
	created.Topics = append(created.Topics, rejected...)
	return created, nil
}

func (p *Profile) describeConfigs(_ kmsg.Request, send forward) (kmsg.Response, error) {
	got, err := send()
	if err != nil {
		return nil, err
	}
	resp := got.(*kmsg.DescribeConfigsResponse)
	for i := range resp.Resources {
		switch r := &resp.Resources[i]; {
		case r.ResourceType == kmsg.ConfigResourceTypeBroker && p.HidesBrokerConfigs:
			r.ErrorCode, r.Configs = kerr.ClusterAuthorizationFailed.Code, nil
		case r.ResourceType == kmsg.ConfigResourceTypeTopic && r.ErrorCode == 0 && p.Describe != nil:
			r.Configs = p.reported(r.Configs)
		}
	}
	return resp, nil
}

// reported returns the configs that the service reports instead of the broker's.
func (p *Profile) reported(actual []kmsg.DescribeConfigsResponseResourceConfig) (list []kmsg.DescribeConfigsResponseResourceConfig) {
	configs := map[string]string{}
	for _, c := range actual {
		if c.Value != nil {
			configs[c.Name] = *c.Value
		}
	}
	p.Describe(configs)
	for _, key := range slices.Sorted(maps.Keys(configs)) {
		c := kmsg.NewDescribeConfigsResponseResourceConfig()
		c.Name, c.Value = key, new(configs[key])
		list = append(list, c)
	}
	return list
}

func (p *Profile) initProducerID(request kmsg.Request, send forward) (kmsg.Response, error) {
	if req := request.(*kmsg.InitProducerIDRequest); p.AnyTransactionTimeout && req.TransactionalID != nil {
		req.TransactionTimeoutMillis = max(req.TransactionTimeoutMillis, 1)
	}
	return send()
}

// produce rejects the whole request if the service does not accept the codec of a batch.
func (p *Profile) produce(request kmsg.Request, send forward) (kmsg.Response, error) {
	const codecOffset, codecMask, gzip = 22, 7, 1 // in the attributes of a record batch
	req, accepted := request.(*kmsg.ProduceRequest), true
	rejection := req.ResponseKind().(*kmsg.ProduceResponse)
	for _, topic := range req.Topics {
		rejected := kmsg.ProduceResponseTopic{Topic: topic.Topic}
		for _, partition := range topic.Partitions {
			accepted = accepted && (!p.OnlyGzip || partition.Records[codecOffset]&codecMask <= gzip)
			answer := kmsg.NewProduceResponseTopicPartition()
			answer.Partition, answer.ErrorCode = partition.Partition, kerr.UnsupportedForMessageFormat.Code
			rejected.Partitions = append(rejected.Partitions, answer)
		}
		rejection.Topics = append(rejection.Topics, rejected)
	}
	if !accepted {
		return rejection, nil
	}
	return send()
}
