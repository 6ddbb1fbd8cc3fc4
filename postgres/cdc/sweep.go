package cdc

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"sync"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/internal/kafka/stalekeys"
	"github.com/weirstream/weir/internal/runtime/ingest"
	"github.com/weirstream/weir/stream"
)

// A sweep finds the stale keys of a topic: those that have a row before a mark, and no record after it. It reads the topic on its own
// goroutine, up to where that ended when the sweep began. The feed reports what it writes from then on.
type sweep struct {
	topic string
	found chan string // closed after the last key, or an error
	err   error       // valid once found is closed

	written     map[string]struct{}
	writtenSize int
	limit       int // of writtenSize

	cancel  context.CancelFunc
	running sync.WaitGroup
}

// startSweep takes the results of ingest.Host.History.
func startSweep(topic string, before, after ingest.Records, finder stalekeys.Finder) *sweep {
	ctx, cancel := context.WithCancel(context.Background())
	s := &sweep{topic: topic, found: make(chan string, maxPieceRows), written: map[string]struct{}{}, limit: finder.Limit, cancel: cancel}
	s.running.Go(func() {
		defer close(s.found)
		s.err = finder.Find(ctx, before(ctx), after(ctx), func(key string) error {
			select {
			case s.found <- key:
				return nil
			case <-ctx.Done():
				return ctx.Err()
			}
		})
		if errors.Is(s.err, kerr.TopicAuthorizationFailed) {
			s.err = fmt.Errorf("%w; grant the source the Read ACL on the topic", s.err)
		}
	})
	return s
}

// envelopeHasRow reports whether a record in Debezium's format is no delete. A tombstone need not follow one.
func envelopeHasRow(r *kgo.Record) bool {
	if op := stream.Headers(r.Headers).Get(OperationHeader); op != nil {
		return string(op) != string(deleteOperation.header)
	}
	var envelope struct{ Op string } // from the connector that this source has replaced
	return json.Unmarshal(r.Value, &envelope) != nil || envelope.Op != string(deleteOperation.code)
}

// noteWritten keeps the keys of a batch from being deleted. s may be nil.
func (s *sweep) noteWritten(records []*kgo.Record) {
	if s == nil {
		return
	}
	for _, r := range records {
		if r.Topic == s.topic && !s.wasWritten(string(r.Key)) {
			s.written[string(r.Key)] = struct{}{}
			s.writtenSize += len(r.Key) + stalekeys.KeyOverhead
		}
	}
}

func (s *sweep) wasWritten(key string) bool {
	_, was := s.written[key]
	return was
}

// isFull reports whether nothing else may be written until the sweep has ended.
func (s *sweep) isFull() bool { return s.writtenSize > s.limit }

func (s *sweep) close() {
	s.cancel()
	s.running.Wait()
}
