package sqs

import (
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/aws/aws-sdk-go-v2/service/sqs/types"

	"github.com/weirstream/weir/bridge/internal/amazon"
	"github.com/weirstream/weir/bridge/internal/mapping"
	"github.com/weirstream/weir/stream"
)

// traceHeader is the record header for the system attribute AWSTraceHeader. It is a wire format: do not change it.
const traceHeader = "x-amzn-trace-id"

// systemAttributes are those that incoming reads.
var systemAttributes = []types.MessageSystemAttributeName{
	types.MessageSystemAttributeNameSentTimestamp, types.MessageSystemAttributeNameMessageGroupId,
	types.MessageSystemAttributeNameAWSTraceHeader,
}

// incoming converts a received message. Its headers are sorted by name, so that every delivery of a message gives the same order.
func incoming(received *types.Message) mapping.Message {
	m := mapping.Message{ID: amazon.Text(received.MessageId), Body: []byte(amazon.Text(received.Body))}
	m.Headers = make([]stream.Header, 0, len(received.MessageAttributes)+2)
	for name, a := range received.MessageAttributes {
		value := a.BinaryValue
		if a.StringValue != nil {
			value = mapping.Bytes(*a.StringValue)
		}
		m.Headers = append(m.Headers, stream.Header{Key: name, Value: value})
	}
	system := func(name types.MessageSystemAttributeName) string { return received.Attributes[string(name)] }
	if _, taken := received.MessageAttributes[traceHeader]; !taken && system(types.MessageSystemAttributeNameAWSTraceHeader) != "" {
		m.Headers = append(m.Headers, stream.Header{Key: traceHeader, Value: []byte(system(types.MessageSystemAttributeNameAWSTraceHeader))})
	}
	slices.SortFunc(m.Headers, func(a, b stream.Header) int { return strings.Compare(a.Key, b.Key) })
	if group := system(types.MessageSystemAttributeNameMessageGroupId); !strings.HasPrefix(group, amazon.KeylessGroupPrefix) {
		m.Key = []byte(group)
	}
	if ms, err := strconv.ParseInt(system(types.MessageSystemAttributeNameSentTimestamp), 10, 64); err == nil {
		m.Time = time.UnixMilli(ms)
	}
	return m
}
