package nats

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"strings"
	"time"

	natsgo "github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"
)

// pullExpiry is how long the server keeps a pull request open.
const pullExpiry = 2 * time.Second

// A pullRequest is the body of a request to $JS.API.CONSUMER.MSG.NEXT. The bridge sends these itself, because the client's Fetch
// takes an empty message with a Status header for a control message, and does not say why a request ended.
type pullRequest struct {
	Batch    int           `json:"batch"`
	MaxBytes int           `json:"max_bytes,omitempty"`
	Expires  time.Duration `json:"expires"`
}

// An outcome is the reason why a pull request ended.
type outcome int

const (
	stillOpen outcome = iota
	fulfilled
	expired
	nextIsTooLarge // the next message alone exceeds MaxBytes
)

// A puller sends one pull request at a time, and adds the messages to the session's buffer. It belongs to one goroutine.
type puller struct {
	source   *source
	session  *session
	inbox    *inbox
	requests int   // the number of the current request
	received batch // not yet added to the buffer
}

// prefetch fills the session's buffer until an error occurs or ctx is done.
func (s *source) prefetch(ctx context.Context, ss *session, cfg jetstream.ConsumerConfig) error {
	in, err := openInbox(s.js.Conn(), bufferMessages+16) // with room for control messages
	if err != nil {
		return err
	}
	defer in.close()
	p := &puller{source: s, session: ss, inbox: in}
	usual := pullRequest{
		Batch: capped(bufferMessages, cfg.MaxRequestBatch), MaxBytes: capped(pullBytes, cfg.MaxRequestMaxBytes),
		Expires: capped(pullExpiry, cfg.MaxRequestExpires),
	}
	for request := usual; ; {
		room, err := ss.buffer.awaitRoom(ctx)
		if err != nil {
			return err
		}
		request.Batch = min(request.Batch, room)
		result, err := p.pull(ctx, request)
		if err == nil && result == expired && ss.tracker != nil {
			err = ss.tracker.catchUp(ctx)
		}
		// Also after an error: the messages before it are valid, and those of a durable consumer must be returned to the server.
		if err = cmp.Or(p.flush(ctx), err); err != nil {
			return err
		}
		if request = usual; result == nextIsTooLarge {
			request.Batch, request.MaxBytes = 1, 0
		}
	}
}

// capped returns the smaller of value and limit. A limit of 0 is none.
func capped[T int | time.Duration](value, limit T) T {
	if limit > 0 {
		return min(value, limit)
	}
	return value
}

// pull sends a request, and receives its messages.
func (p *puller) pull(ctx context.Context, request pullRequest) (outcome, error) {
	body, err := json.Marshal(request)
	if err != nil {
		return 0, err
	}
	p.requests++
	subject := apiPrefix(p.source.js) + "CONSUMER.MSG.NEXT." + p.source.stream + "." + p.session.consumer
	if err := p.inbox.conn.PublishRequest(subject, p.inbox.replySubject(p.requests), body); err != nil {
		return 0, err
	}
	for count, bytes := 0, 0; count < request.Batch && (request.MaxBytes == 0 || bytes < request.MaxBytes); {
		if len(p.inbox.messages) == 0 {
			if err := p.flush(ctx); err != nil {
				return 0, err
			}
		}
		m, err := p.inbox.next(ctx)
		if err != nil {
			return 0, err
		}
		if statusOf(m) == "" {
			if err := p.receive(m); err != nil {
				return 0, err
			}
			count, bytes = count+1, bytes+m.Size()
		} else if result, err := p.interpretStatus(m, count); result != stillOpen || err != nil {
			return result, err
		}
	}
	return fulfilled, nil
}

// interpretStatus handles a control message that arrives after count messages of the current request.
func (p *puller) interpretStatus(m *natsgo.Msg, count int) (outcome, error) {
	status, description := statusOf(m), m.Header.Get("Description")
	switch {
	case p.inbox.requestOf(m) != p.requests: // a fulfilled request is followed by "Batch Completed"
		return stillOpen, nil
	case status == statusExpired || status == statusNoMessages:
		return expired, nil
	case status == statusConflict && strings.EqualFold(description, "Message Size Exceeds MaxBytes"):
		if count == 0 {
			return nextIsTooLarge, nil
		}
		return fulfilled, nil
	case status == statusNoResponders:
		return 0, fmt.Errorf("consumer %s no longer exists or has no leader", p.session.consumer)
	}
	return 0, fmt.Errorf("the NATS server ended a request for messages of consumer %s with status %s %s; no action is needed unless "+
		"this repeats, in which case check the server's log and the consumer's settings", p.session.consumer, status, description)
}

func (p *puller) receive(m *natsgo.Msg) error {
	meta, err := m.Metadata()
	if err != nil {
		return fmt.Errorf("cannot read the sequence number of a message: %w", err)
	}
	if tracker := p.session.tracker; tracker == nil {
		p.received.replies = append(p.received.replies, m.Reply)
	} else if isNew, err := tracker.observe(meta); !isNew {
		return err
	}
	// The server adds a marker when the last message of a subject expires or is purged, if the stream has a SubjectDeleteMarkerTTL.
	isMarker := len(m.Data) == 0 && m.Header[jetstream.MarkerReasonHeader] != nil
	if m.Header[positionHeader] == nil && !isMarker {
		p.received.records = append(p.received.records, p.source.record(m, meta, p.session.idPrefix))
		p.received.bytes += m.Size()
	}
	return nil
}

// flush moves the received messages to the buffer, unless there is a gap among them.
func (p *puller) flush(ctx context.Context) (err error) {
	b := p.received
	if tracker := p.session.tracker; tracker != nil {
		if b.position, err = tracker.verifiedPosition(ctx); err != nil {
			return err
		}
	}
	if !b.isEmpty() {
		p.session.buffer.add(b)
	}
	clear(b.records)
	p.received = batch{records: b.records[:0], replies: b.replies[:0]}
	return nil
}

// apiPrefix returns the start of the subjects of the JetStream API that js uses.
func apiPrefix(js jetstream.JetStream) string {
	switch opts := js.Options(); {
	case opts.Domain != "":
		return "$JS." + opts.Domain + ".API."
	case opts.APIPrefix != "":
		return strings.TrimSuffix(opts.APIPrefix, ".") + "."
	}
	return jetstream.DefaultAPIPrefix
}
