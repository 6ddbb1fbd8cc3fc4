package pulsar

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/weirstream/weir/stream"
)

// A partition tracks how far one partition of the topic has been read, and makes sure that no message before that was left out.
//
// Pulsar loses messages in two steps, and tells consumers of neither. First a TTL, a backlog quota or an operator moves the cursor past
// them. Later the broker deletes the ledgers that every cursor has passed, oldest first. After the first step, resetting the cursor
// recovers everything. So there are two rules:
//
//   - While the source runs, the cursor must not pass a message that was not read. Otherwise the source is opened again.
//   - When the source opens, the ledger of its position must exist. Otherwise there is a gap.
//
// Nothing records how many entries a deleted ledger had, and a broker closes the open ledger whenever it unloads the topic. The second
// rule would therefore fail for a source that has acknowledged everything. To prevent that, the last entry that was copied stays
// unacknowledged, which pins its ledger. The pin is released once the ledger is closed and the partition has been idle for an hour. A pin
// that lasted forever would exceed the time limit of every backlog quota. A position without a pin is usually at the start of an empty
// ledger, which brokers delete routinely, so a missing ledger is then a gap only if there is further evidence.
type partition struct {
	admin        adminTopic
	subscription string

	read   progress  // after the last message that the source has returned
	ack    messageID // the entry up to which to acknowledge when read is committed
	owed   bool      // ack has not been sent
	seen   progress  // read, at the previous watch
	seenAt time.Time // when seen last changed
}

var errCursorMoved = errors.New("messages that were not copied have been acknowledged by a TTL, a backlog quota, an operator or another " +
	"instance; the source will read them if they still exist")

func (p *partition) describe(err error) error {
	if err == nil {
		return nil
	}
	return fmt.Errorf("%s, at entry %v: %w", p.admin.name, p.read.next(), err)
}

// subscribe starts a partition that has no position. At the first start, an existing subscription continues at its oldest
// unacknowledged entry. An added partition is read from its oldest message.
func (p *partition) subscribe(ctx context.Context, isFirstStart bool) error {
	if err := p.admin.createSubscription(ctx, p.subscription); err != nil {
		return err
	}
	l, err := p.admin.readLedgers(ctx, p.subscription)
	if err != nil {
		return err
	}
	if p.read = progressAt(l.normalize(messageID{}), false); isFirstStart {
		if isBusy, err := p.admin.hasConsumers(ctx, p.subscription); isBusy || err != nil {
			return cmp.Or(err, fmt.Errorf("subscription %s must have no other consumer; stop the other consumer, or use another subscription name",
				p.subscription))
		}
		p.read = progressAt(l.cursor, false)
	}
	if l.isCompacted {
		stream.IngestLogger(ctx).Warn("the Pulsar topic is compacted; messages that remain only in its compacted ledger are not copied, "+
			"so the Kafka topic can lack keys that were last written long ago; if you need those keys, publish them again",
			"topic", p.admin.name)
	}
	return p.admin.resetCursor(ctx, p.subscription, p.read.next())
}

// resume checks p.read against the partition, and resets the cursor to it. With rewind, it goes back to the previous ledger.
func (p *partition) resume(ctx context.Context, skipGaps, rewind bool) error {
	l, err := p.admin.readLedgers(ctx, p.subscription)
	if err != nil {
		return err
	}
	next := p.read.next()
	if end := l.endOf(next); end.before(next) {
		return stream.Permanent(fmt.Errorf("the partition has no entries from %v on, so it has lost messages that were already copied, or this "+
			"is another cluster; %s", end, startAgain))
	}
	gap, err := p.findGap(ctx, l)
	log := stream.IngestLogger(ctx).With("topic", p.admin.name, "position", next.String(), "next", l.normalize(next).String())
	switch {
	case err != nil:
		return err
	case gap != "" && !skipGaps:
		return stream.Permanent(fmt.Errorf("%s, so messages may be lost; to continue at entry %v, use the option SkipGaps",
			gap, l.normalize(next)))
	case gap != "":
		log.Warn("messages may have been deleted from Pulsar before they were copied; the copy continues without them, "+
			"because the option SkipGaps is set", "reason", gap)
		if err := p.admin.createSubscription(ctx, p.subscription); err != nil {
			return err
		}
	case !l.hasLedgerOf(next):
		log.Warn("Pulsar has deleted the ledger (storage segment) of an idle partition, as it routinely does, and the copy continues; " +
			"if messages arrived while the source was stopped, and a TTL, a backlog quota or an operator acknowledged them, they are " +
			"lost; to prevent that, give the topic a retention policy that is longer than any outage of the source")
	}
	if !l.hasLedgerOf(next) {
		p.read = progressAt(l.normalize(next), false)
	}
	from := p.read.firstKept()
	if i, _ := l.find(from); rewind {
		from = messageID{Ledger: l.ledgers[max(i-1, 0)].ID}
	}
	return p.admin.resetCursor(ctx, p.subscription, from)
}

// findGap returns the evidence that messages were deleted, or "".
func (p *partition) findGap(ctx context.Context, l *ledgerList) (string, error) {
	const deleted = "the ledger was deleted after a TTL, a backlog quota or an operator had acknowledged it"
	switch {
	case !l.isSubscribed:
		return "subscription " + p.subscription + " is missing, because it has expired, or it or the topic was deleted", nil
	case l.hasLedgerOf(p.read.next()):
		return "", nil
	case p.read.Pinned:
		return deleted, nil
	}
	if reached, err := p.skipHidden(ctx, l, l.cursor); err != nil || !reached.before(l.cursor) {
		return "", err
	}
	return deleted, nil
}

// skipHidden returns the first unread message that a consumer can receive, or limit if there is none before it. It makes one request
// per entry. The broker acknowledges hidden entries by itself, which moves the cursor unless a pin precedes them.
func (p *partition) skipHidden(ctx context.Context, l *ledgerList, limit messageID) (messageID, error) {
	at := l.normalize(p.read.next())
	for ; at.before(limit); at = l.normalize(at.plusEntries(1)) {
		if entry, err := p.admin.readEntry(ctx, at); err != nil || !entry.isHidden {
			return at, err
		}
	}
	return at, nil
}

// checkCursor returns an error if the cursor has passed an unread message before limit. l must be newer than the delivery of limit.
func (p *partition) checkCursor(ctx context.Context, l *ledgerList, limit messageID) error {
	if !l.isSubscribed || !l.hasLedgerOf(p.read.next()) {
		return errCursorMoved
	}
	if l.cursor.before(limit) {
		limit = l.cursor
	}
	reached, err := p.skipHidden(ctx, l, limit)
	if err == nil && reached.before(limit) {
		return errCursorMoved
	}
	return err
}

// advance records that a delivery was read.
func (p *partition) advance(d delivery) {
	p.read = progressAt(d.next, true)
	p.ack, p.owed = d.id.plusEntries(-1), true
}

// isRepeated reports whether a delivery was read before a reset, and if so acknowledges it again.
func (p *partition) isRepeated(d delivery) bool {
	if d.id.before(p.read.firstKept()) {
		p.ack, p.owed = d.id, true
	}
	return !p.read.next().before(d.next)
}

// watch checks the cursor of a partition from which nothing was read since the last call, and releases its pin if possible.
func (p *partition) watch(ctx context.Context, pinTime time.Duration) error {
	if isIdle := p.read == p.seen; !isIdle {
		p.seen, p.seenAt = p.read, time.Now()
		return nil
	}
	l, err := p.admin.readLedgers(ctx, p.subscription)
	if err == nil {
		err = p.checkCursor(ctx, l, l.cursor)
	}
	if err != nil {
		return err
	}
	if !l.cursor.before(p.read.next()) { // the pin has expired, or there was none
		p.read = progressAt(l.cursor, false)
	}
	end := l.endOf(p.read.next())
	if nextLedger := l.normalize(end); nextLedger != end && (!p.read.Pinned || time.Since(p.seenAt) >= pinTime) {
		reached, err := p.skipHidden(ctx, l, nextLedger)
		if err != nil || reached != nextLedger {
			return err
		}
		p.read, p.ack, p.owed = progressAt(nextLedger, false), end.plusEntries(-1), true
	}
	return nil
}
