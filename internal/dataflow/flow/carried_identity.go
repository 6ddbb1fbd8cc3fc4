package flow

import (
	"crypto/sha256"
	"fmt"
	"strings"

	"github.com/twmb/franz-go/pkg/kgo"
)

// A record's offset in a repartition topic does not identify it: an event that is produced twice gets two, and a restore assigns new
// ones. Upstream of a call or a saga, the writer therefore sends a hash of the identity that the record has in its task.
//
// The record alone decides how its reader identifies it: by that hash if it has one, and otherwise by its offset. No upgrade or release
// can thus change the identity of a record that is in flight, pending or in a dead letter.
//
// The header names the one repartition in which it is valid, because a stored record can have one that was forwarded from another.

// IdentityHeader is the optional second header of a data record in a repartition topic. Its value is the name of the repartition, a
// space, and the identity in hexadecimal.
const IdentityHeader = "weir.id"

const identityBytes = 16

// WithIdentity returns the headers with which a repartition sink that has a Carrier sends the current record.
func (c *Context) WithIdentity(sink *IdempotencyScheme) []kgo.RecordHeader {
	from, id, ok := c.origin(sink)
	if c.CarriedIdentity() != "" {
		from = "" // it has the name of the application, on which the ID of a saga must not depend
	} else if !ok || (c.Source != nil && isRepartitioned(c.Source)) {
		return c.Headers
	}
	sum := sha256.Sum256(fmt.Appendf(make([]byte, 0, 256), "%q %q %q %d", sink.Carrier, from, id, c.Part))
	identity := kgo.RecordHeader{Key: IdentityHeader, Value: fmt.Appendf(nil, "%s %x", sink.Carrier, sum[:identityBytes])}
	return append([]kgo.RecordHeader{identity}, c.Headers...)
}

// WithoutIdentity is the inverse of WithIdentity.
func WithoutIdentity(headers []kgo.RecordHeader) []kgo.RecordHeader {
	if len(headers) > 0 && headers[0].Key == IdentityHeader {
		return headers[1:]
	}
	return headers
}

// CarriedIdentity returns the identity with which the current record has passed a repartition topic, in hexadecimal, or "".
func (c *Context) CarriedIdentity() string {
	r := c.Source
	if r == nil || !HasIdentity(r.Headers) {
		return ""
	}
	carrier, identity, _ := strings.Cut(string(r.Headers[1].Value), " ")
	if len(identity) != 2*identityBytes || !strings.HasSuffix(r.Topic, "-"+carrier+"-repartition") {
		return ""
	}
	return identity
}

// HasIdentity reports whether a record of a repartition topic with these headers has an IdentityHeader.
func HasIdentity(headers []kgo.RecordHeader) bool {
	return len(headers) > 1 && headers[1].Key == IdentityHeader
}

func isRepartitioned(r *kgo.Record) bool {
	return len(r.Headers) > 0 && r.Headers[0].Key == CarriedHeader && strings.HasSuffix(r.Topic, "-repartition")
}
