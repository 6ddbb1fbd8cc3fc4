package nats

import (
	"encoding/base64"
	"slices"
	"strings"

	natsgo "github.com/nats-io/nats.go"

	"github.com/weirstream/weir/bridge/internal/mapping"
	"github.com/weirstream/weir/stream"
)

const (
	// protocolPrefix starts the headers that instruct the server. Nats-Rollup, for example, can purge a stream.
	protocolPrefix = "Nats-"
	// escapePrefix starts the name of a header whose real name follows in Base64.
	escapePrefix = "weir-header-"
	// statusHeader makes the Go client discard a message that has no body.
	statusHeader = "Status"
	// positionHeader marks the position messages of [ExactlyOnce].
	positionHeader = "weir-position"
)

// natsHeaders converts the headers of m.
func natsHeaders(m mapping.Message) natsgo.Header {
	header := make(natsgo.Header, len(m.Headers)+2)
	values := make([]string, len(m.Headers)) // one allocation for all
	for i, h := range m.Headers {
		name := h.Key
		if !isOrdinaryName(name) || name == statusHeader && len(m.Body) == 0 {
			name = escapePrefix + base64.RawURLEncoding.EncodeToString([]byte(name))
		}
		values[i] = mapping.Text(h.Value)
		if earlier := header[name]; earlier != nil {
			header[name] = append(earlier, values[i])
		} else {
			header[name] = values[i : i+1 : i+1]
		}
	}
	return header
}

// isOrdinaryName reports whether the client accepts a header name, and neither the server nor the bridge interprets it.
func isOrdinaryName(name string) bool {
	for i := range len(name) {
		switch c := name[i]; c {
		case '"', '(', ')', '/', ',', ':', ';', '<', '=', '>', '?', '@', '[', '\\', ']', '{', '}':
			return false
		default:
			if c <= ' ' || c > '~' {
				return false
			}
		}
	}
	return name != "" && name != positionHeader && !strings.HasPrefix(name, protocolPrefix) && !strings.HasPrefix(name, escapePrefix)
}

// kafkaHeaders converts headers, except those of the NATS protocol. They are sorted by name, because the client keeps no order.
func kafkaHeaders(header natsgo.Header) []stream.Header {
	headers := make([]stream.Header, 0, len(header)+1) // with room for an event ID
	for name, values := range header {
		if strings.HasPrefix(name, protocolPrefix) {
			continue
		}
		if encoded, ok := strings.CutPrefix(name, escapePrefix); ok {
			if decoded, err := base64.RawURLEncoding.DecodeString(encoded); err == nil {
				name = string(decoded)
			}
		}
		for _, value := range values {
			headers = append(headers, stream.Header{Key: name, Value: mapping.Bytes(value)})
		}
	}
	slices.SortStableFunc(headers, func(a, b stream.Header) int { return strings.Compare(a.Key, b.Key) })
	return headers
}

// headerSize returns the length of the encoded headers.
func headerSize(header natsgo.Header) int {
	size := len("NATS/1.0\r\n\r\n")
	for name, values := range header {
		for _, value := range values {
			size += len(name) + len(value) + len(": \r\n")
		}
	}
	return size
}
