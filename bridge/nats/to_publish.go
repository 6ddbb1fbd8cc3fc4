package nats

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"

	natsgo "github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/weirstream/weir/stream"
)

// Limits of the unacknowledged messages of one partition. A stream drops what exceeds its input queue of 128 MiB.
const (
	maxInFlightMessages = 2000
	maxInFlightBytes    = 4 << 20
)

// Error codes of the JetStream API that the client has no names for.
const (
	errCodeNoSuitablePeers   jetstream.ErrorCode = 10005
	errCodeMessageTooLarge   jetstream.ErrorCode = 10054
	errCodeHeadersTooLarge   jetstream.ErrorCode = 10097
	errCodeBatchTooLarge     jetstream.ErrorCode = 10199
	errCodeWrongLastSequence jetstream.ErrorCode = 10071
	errCodeSequenceInUse     jetstream.ErrorCode = 10164 // another write to the subject is being replicated
)

func hasErrorCode(err error, code jetstream.ErrorCode) bool {
	var response *jetstream.APIError
	return errors.As(err, &response) && response.ErrorCode == code
}

// publishInKeyOrder publishes messages, and returns when the stream has acknowledged all of them.
//
// Each key has at most one unacknowledged message. NATS can lose a message and store the next, for example across a reconnection, and
// the retry would then reverse them.
func publishInKeyOrder(ctx context.Context, conn *natsgo.Conn, streamName string, messages []outgoing) error {
	if len(messages) == 0 {
		return nil
	}
	// Core subscribers of the subject may reply too.
	in, err := openInbox(conn, 2*min(len(messages), maxInFlightMessages)+16)
	if err != nil {
		return err
	}
	defer in.close()
	busyKeys, isPending := map[string]bool{}, make([]bool, len(messages))
	for next, count, bytes := 0, 0, 0; next < len(messages) || count > 0; {
		if next < len(messages) && count < maxInFlightMessages && bytes < maxInFlightBytes && !busyKeys[string(messages[next].key)] {
			m := &messages[next]
			m.Reply = in.replySubject(next)
			if err := conn.PublishMsg(&m.Msg); err != nil {
				return err
			}
			if len(m.key) > 0 {
				busyKeys[string(m.key)] = true
			}
			isPending[next] = true
			next, count, bytes = next+1, count+1, bytes+m.size()
			continue
		}
		i, _, err := awaitAck(ctx, in, streamName)
		if hasErrorCode(err, errCodeMessageTooLarge) || hasErrorCode(err, errCodeHeadersTooLarge) {
			return stream.Permanent(err)
		} else if err != nil {
			return err
		}
		if i >= 0 && i < len(messages) && isPending[i] {
			delete(busyKeys, string(messages[i].key))
			isPending[i], count, bytes = false, count-1, bytes-messages[i].size()
		}
	}
	return nil
}

// awaitAck returns the stream's next acknowledgement: the number of the request, and the sequence number of its message.
func awaitAck(ctx context.Context, in *inbox, streamName string) (request int, sequence uint64, err error) {
	for {
		m, err := in.next(ctx)
		if err != nil {
			return 0, 0, err
		}
		if statusOf(m) == statusNoResponders {
			return 0, 0, fmt.Errorf("stream %s has no leader or no longer stores the subject; if this persists, check its leader "+
				"and its subjects with the command nats stream info", streamName)
		}
		var ack struct {
			Stream   string              `json:"stream"`
			Sequence uint64              `json:"seq"`
			Error    *jetstream.APIError `json:"error"`
		}
		switch {
		case json.Unmarshal(m.Data, &ack) != nil || ack.Stream != streamName: // the reply of a core subscriber
		case ack.Error != nil:
			return 0, 0, fmt.Errorf("stream %s rejected a message: %w", streamName, ack.Error)
		default:
			return in.requestOf(m), ack.Sequence, nil
		}
	}
}
