package nats

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/nats-io/nats.go/jetstream"

	"github.com/weirstream/weir/stream"
)

// positionBucket is the key-value bucket with the copies of the position messages.
const positionBucket = "weir_positions"

// A storedPosition describes a position message. It is stored in positionBucket as JSON, so do not change its field names.
type storedPosition struct {
	Created  time.Time `json:"created"`  // of the stream
	Sequence uint64    `json:"sequence"` // of the message; 0 if there is none
	Offset   int64     `json:"offset"`   // of the last record that the stream has stored, or -1
}

// claim fences the earlier writers of a log, and returns its position.
func (w *batchWriter) claim(ctx context.Context, handle jetstream.Stream, log stream.Log) (stream.Claim, error) {
	ctx, cancel := context.WithTimeout(ctx, 2*requestTimeout)
	defer cancel()
	cfg := handle.CachedInfo().Config
	topic, _, _ := strings.Cut(log.MessageID(0), "-") // a hash of the topic's name and ID
	name := topic + "." + strconv.Itoa(int(log.Partition))
	c := &claimState{stream: cfg.Name, subject: w.prefix + "." + name, backup: positionBackup{key: name}}

	// In this order, a copy never describes a newer state than info and the message do, unless the stream has lost data.
	copied, err := c.backup.load(ctx, w.js, cfg.Replicas)
	if err != nil {
		return stream.Claim{}, err
	}
	info, err := handle.Info(ctx)
	if err != nil {
		return stream.Claim{}, err
	}
	if c.storedPosition, err = readPositionMessage(ctx, handle, c.subject); err != nil {
		return stream.Claim{}, err
	}
	if c.Created = info.Created.UTC(); isSameStream(info, copied.Created) {
		copied.Created = c.Created
	}
	// Both writes are conditional, so they fail if another writer has been active since the reads.
	if err := w.commit(ctx, c, nil, resumeOffset(c.storedPosition, copied, info.State.LastSeq)); err != nil {
		return stream.Claim{}, err
	}
	c.epoch = int64(c.Sequence)
	if err := c.backup.save(ctx, c.storedPosition); err != nil {
		return stream.Claim{}, err
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	w.claims[log] = c
	return stream.Claim{Log: log, Epoch: c.epoch, Position: c.Offset}, nil
}

// resumeOffset returns the offset of the last record that the stream has stored, given its last position message, the copy, and its
// last sequence number.
func resumeOffset(message, copied storedPosition, lastSequence uint64) int64 {
	switch {
	case !copied.Created.Equal(message.Created): // there is no copy, or it is of a deleted stream
		return message.Offset
	case copied.Sequence > lastSequence, message.Sequence != 0 && copied.Sequence > message.Sequence: // the stream lost its tail
		return message.Offset
	}
	// The copy is ahead if the message was removed, even if a zombie has since written an outdated claim in its place.
	return max(message.Offset, copied.Offset)
}

func readPositionMessage(ctx context.Context, handle jetstream.Stream, subject string) (storedPosition, error) {
	m, err := handle.GetLastMsgForSubject(ctx, subject)
	if errors.Is(err, jetstream.ErrMsgNotFound) {
		return storedPosition{Offset: -1}, nil
	} else if err != nil {
		return storedPosition{}, fmt.Errorf("cannot read the position message on %s: %w", subject, err)
	}
	if m.Header.Get(jetstream.MarkerReasonHeader) != "" { // the server's marker for a subject whose last message it removed
		return storedPosition{Sequence: m.Sequence, Offset: -1}, nil
	}
	offset, err := strconv.ParseInt(m.Header.Get(positionHeader), 10, 64)
	if err != nil || offset < -1 {
		return storedPosition{}, stream.Permanent(fmt.Errorf("message %d on %s is not a position message, so the bridge cannot tell "+
			"which records it has already sent; delete that message (nats stream rmm), keep other publishers away from the position "+
			"prefix of ExactlyOnce, and restart the job", m.Sequence, subject))
	}
	return storedPosition{Sequence: m.Sequence, Offset: offset}, nil
}

// A positionBackup is the entry of one log in positionBucket.
type positionBackup struct {
	bucket   jetstream.KeyValue
	key      string
	revision uint64 // as last read or written; 0 if there is no entry
}

// load returns the entry, or the zero value if there is none. It creates the bucket if necessary.
func (b *positionBackup) load(ctx context.Context, js jetstream.JetStream, replicas int) (p storedPosition, err error) {
	if b.bucket, err = js.KeyValue(ctx, positionBucket); errors.Is(err, jetstream.ErrBucketNotFound) {
		b.bucket, err = js.CreateKeyValue(ctx, jetstream.KeyValueConfig{
			Bucket: positionBucket, Description: "Weir: the Kafka offsets up to which streams have been written", Replicas: replicas,
		})
	}
	if err != nil {
		return p, fmt.Errorf("cannot open or create the key-value bucket %s: %w", positionBucket, err)
	}
	entry, err := b.bucket.Get(ctx, b.key)
	if errors.Is(err, jetstream.ErrKeyNotFound) {
		return p, nil
	} else if err != nil {
		return p, fmt.Errorf("cannot read key %s of bucket %s: %w", b.key, positionBucket, err)
	}
	if err := json.Unmarshal(entry.Value(), &p); err != nil {
		return p, stream.Permanent(fmt.Errorf("key %s of bucket %s is not a position (%w), so the bridge cannot read its backup "+
			"of how far it has sent; delete that key (nats kv del), and restart the job", b.key, positionBucket, err))
	}
	b.revision = entry.Revision()
	return p, nil
}

// save replaces the entry, or returns stream.ErrFenced if another writer has changed it.
func (b *positionBackup) save(ctx context.Context, p storedPosition) error {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	value, err := json.Marshal(p)
	if err != nil {
		return err
	}
	if b.revision == 0 {
		b.revision, err = b.bucket.Create(ctx, b.key, value) // unlike Update, it also replaces a deleted entry
	} else {
		b.revision, err = b.bucket.Update(ctx, b.key, value, b.revision)
	}
	if hasErrorCode(err, errCodeWrongLastSequence) || hasErrorCode(err, errCodeSequenceInUse) {
		return fmt.Errorf("%w: %w", stream.ErrFenced, err)
	} else if err != nil {
		return fmt.Errorf("cannot write key %s of bucket %s: %w", b.key, positionBucket, err)
	}
	return nil
}
