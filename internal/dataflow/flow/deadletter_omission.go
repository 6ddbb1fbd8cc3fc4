package flow

import (
	"encoding/json"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kgo"
)

// HeaderOmitted holds the Omission of a dead letter, as JSON. It replaces HeaderTopic, so that a reader which does not know it finds no
// topic to redrive to. Otherwise it would take the missing value for a tombstone.
const HeaderOmitted = HeaderPrefix + "omitted"

// OmissionFormat is the format of HeaderOmitted.
const OmissionFormat = 1

// An Omission describes a value that did not fit into its dead letter. The source topic has it, at the position of the failed record.
type Omission struct {
	Format int    `json:"format"`
	Topic  string `json:"topic"`
	Bytes  int    `json:"bytes"`
	Digest uint64 `json:"digest"` // tells the value from another one at its offset, in a topic that was recreated or truncated
}

// Header returns HeaderOmitted.
func (o Omission) Header() kgo.RecordHeader {
	text, _ := json.Marshal(o) // strings and integers cannot fail
	return kgo.RecordHeader{Key: HeaderOmitted, Value: text}
}

// ParseOmission decodes the value of HeaderOmitted. It returns nil if that is invalid or has a later format.
func ParseOmission(header []byte) *Omission {
	var o Omission
	if json.Unmarshal(header, &o) != nil || o.Format != OmissionFormat {
		return nil
	}
	return &o
}

// withoutValue returns the letter with an Omission in place of its value, if the source topic keeps that.
func (l letter) withoutValue(app string) (_ letter, ok bool) {
	at := slices.IndexFunc(l.headers, func(h kgo.RecordHeader) bool { return h.Key == HeaderTopic })
	if at < 0 || len(l.value) == 0 {
		return l, false
	}
	topic := string(l.headers[at].Value)
	if IsRepartitionTopic(app, topic) || IsDatabaseLog(app, topic) { // Weir deletes their records once they are processed
		return l, false
	}
	l.headers = slices.Clone(l.headers)
	l.headers[at] = Omission{Format: OmissionFormat, Topic: topic, Bytes: len(l.value), Digest: Digest(l.value)}.Header()
	l.value = nil
	return l, true
}

// IsRepartitionTopic applies to the origin of a dead letter.
func IsRepartitionTopic(app, topic string) bool {
	return strings.HasPrefix(topic, app+"-") && strings.HasSuffix(topic, "-repartition")
}

// IsDatabaseLog applies to the origin of a dead letter, which is never the changelog of a store.
func IsDatabaseLog(app, topic string) bool {
	return strings.HasPrefix(topic, app+"-") && strings.HasSuffix(topic, "-changelog")
}
