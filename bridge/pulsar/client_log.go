package pulsar

import (
	"fmt"
	"strings"

	pulsargo "github.com/apache/pulsar-client-go/pulsar"
	"github.com/apache/pulsar-client-go/pulsar/log"
	"google.golang.org/protobuf/proto"
)

// clientEvents receives the failures that the client reports only to its logger. The client's goroutine that reads the connection makes
// the calls, so they are in order with the messages. Tests provoke each on a real broker, and fail if the client's wording changes.
// A program can be built with another version of the client than the tests; see [audit].
type clientEvents struct {
	dropped  func(partition string, entry messageID, reason string) // the consumer cannot decode an entry, and continues without it
	tooLarge func()                                                 // the topic rejects a batch, for which the producer keeps waiting
}

const orphanedChunk = "it is a chunk of a message whose earlier chunks are missing"

// A clientLog finds clientEvents in the client's log, and passes everything on.
type clientLog struct {
	log.Logger
	events clientEvents
	topic  string
}

func (l clientLog) SubLogger(fields log.Fields) log.Logger {
	if topic, ok := fields["topic"].(string); ok {
		l.topic = topic
	}
	l.Logger = l.Logger.SubLogger(fields)
	return l
}

func (l clientLog) WithFields(fields log.Fields) log.Entry {
	type protocolID interface {
		proto.Message
		GetLedgerId() uint64
		GetEntryId() uint64
	}
	if id, ok := fields["msgID"].(protocolID); ok && fields["validationError"] != nil {
		entry := messageID{Ledger: int64(id.GetLedgerId()), Entry: int64(id.GetEntryId())}
		l.events.dropped(l.topic, entry, fmt.Sprintf("it is encrypted, corrupt, or empty and without properties (%v)", fields["validationError"]))
		// The client now acknowledges id, and has no option against that. Pulsar could then delete the entry before the error policy has
		// handled it. So id is overwritten with one that precedes every cursor, which brokers ignore.
		fields["msgID"] = entry
		_ = proto.Unmarshal(pulsargo.EarliestMessageID().Serialize(), id) // cannot fail
	}
	return l.Logger.WithFields(fields)
}

func (l clientLog) Warnf(format string, args ...any) {
	text := fmt.Sprintf(format, args...)
	if _, id, ok := strings.Cut(text, "Received unexpected chunk messageId ["); ok {
		var entry messageID
		if entry.UnmarshalText([]byte(id)) == nil {
			l.events.dropped(l.topic, entry, orphanedChunk)
		}
	} else if strings.HasPrefix(text, "Received send error") && strings.Contains(text, "Exceed maximum message size") {
		l.events.tooLarge()
	}
	l.Logger.Warnf(format, args...)
}
