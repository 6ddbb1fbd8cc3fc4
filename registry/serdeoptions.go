package registry

import "github.com/weirstream/weir/serde"

// A SerdeOption overrides a serde's schema or subject naming strategy. Pass it to [Avro], [JSON] or [Protobuf].
type SerdeOption func(*settings)

type settings struct {
	schema  string
	subject func(u serde.Use, record string) string
}

func settingsOf(opts []SerdeOption) settings {
	s := settings{subject: topicName}
	for _, opt := range opts {
		opt(&s)
	}
	return s
}

// Schema makes an [Avro] or [JSON] serde use text as its schema, instead of deriving one from the serde's Go type. Field names in
// the schema are matched against that type's struct tags.
func Schema(text string) SerdeOption { return func(s *settings) { s.schema = text } }

// ByRecord selects Confluent's RecordNameStrategy: the subject is the record name, such as com.acme.Order, and is
// shared by all topics. The default is TopicNameStrategy, with the subjects TOPIC-key and TOPIC-value.
func ByRecord() SerdeOption {
	return func(s *settings) { s.subject = func(_ serde.Use, record string) string { return record } }
}

// ByTopicAndRecord selects Confluent's TopicRecordNameStrategy: the schema registry subject is the topic name and the record
// name, such as orders-com.acme.Order. This allows one topic to hold several record types.
func ByTopicAndRecord() SerdeOption {
	return func(s *settings) {
		s.subject = func(u serde.Use, record string) string { return u.Topic + "-" + record }
	}
}

func topicName(u serde.Use, _ string) string {
	if u.Key {
		return u.Topic + "-key"
	}
	return u.Topic + "-value"
}
