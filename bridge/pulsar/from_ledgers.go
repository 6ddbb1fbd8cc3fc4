package pulsar

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
)

// A messageID is a place in a partition. A partition is a list of ledgers, whose IDs increase but are not consecutive. A ledger's entries
// are numbered from 0, and an entry holds one message or a batch.
type messageID struct {
	Ledger, Entry int64
	Index         int32
}

func (id messageID) before(other messageID) bool {
	return cmp.Or(cmp.Compare(id.Ledger, other.Ledger), cmp.Compare(id.Entry, other.Entry), cmp.Compare(id.Index, other.Index)) < 0
}

// plusEntries returns the start of the entry that is n entries later.
func (id messageID) plusEntries(n int64) messageID { return messageID{id.Ledger, id.Entry + n, 0} }

func (id messageID) String() string { return fmt.Sprintf("%d:%d", id.Ledger, id.Entry) }

// UnmarshalText reads "ledger:entry", and ignores what follows.
func (id *messageID) UnmarshalText(text []byte) error {
	_, err := fmt.Sscanf(string(text), "%d:%d", &id.Ledger, &id.Entry)
	return err
}

// A ledgerList is a snapshot of what a partition stores, and of the source's cursor in it.
type ledgerList struct {
	ledgers      []ledger // oldest first, never empty; only the last one can grow
	isSubscribed bool
	isCompacted  bool
	cursor       messageID // the first entry that is not acknowledged
}

type ledger struct {
	ID      int64 `json:"ledgerId"`
	Entries int64 `json:"entries"`
}

func (t adminTopic) readLedgers(ctx context.Context, subscription string) (*ledgerList, error) {
	var stats struct {
		LastConfirmedEntry messageID
		Ledgers            []ledger
		CompactedLedger    ledger
		Cursors            map[string]struct{ MarkDeletePosition messageID }
	}
	if err := t.get(ctx, "/internalStats", &stats); err != nil {
		return nil, err
	}
	if len(stats.Ledgers) == 0 {
		return nil, errors.New("the broker lists no ledgers")
	}
	if last := &stats.Ledgers[len(stats.Ledgers)-1]; last.ID == stats.LastConfirmedEntry.Ledger {
		last.Entries = stats.LastConfirmedEntry.Entry + 1 // an open ledger is listed as empty
	}
	cursor, isSubscribed := stats.Cursors[subscription]
	l := &ledgerList{ledgers: stats.Ledgers, isSubscribed: isSubscribed, isCompacted: stats.CompactedLedger.Entries > 0}
	l.cursor = l.normalize(cursor.MarkDeletePosition.plusEntries(1))
	return l, nil
}

// find returns the index of the ledger of id, or else that of the next ledger.
func (l *ledgerList) find(id messageID) (index int, exists bool) {
	return slices.BinarySearchFunc(l.ledgers, id.Ledger, func(a ledger, b int64) int { return cmp.Compare(a.ID, b) })
}

func (l *ledgerList) hasLedgerOf(id messageID) bool {
	_, exists := l.find(id)
	return exists
}

// normalize moves id to the start of the next ledger, if it is at the end of a closed one or in a deleted one.
func (l *ledgerList) normalize(id messageID) messageID {
	i, exists := l.find(id)
	if !exists && i < len(l.ledgers) {
		id = messageID{Ledger: l.ledgers[i].ID}
	}
	for ; i+1 < len(l.ledgers) && id.Entry >= l.ledgers[i].Entries; i++ {
		id = messageID{Ledger: l.ledgers[i+1].ID}
	}
	return id
}

// endOf returns the place after the last entry of the ledger of id. If that is missing, it uses the next ledger, or else the last.
func (l *ledgerList) endOf(id messageID) messageID {
	i, _ := l.find(id)
	last := l.ledgers[min(i, len(l.ledgers)-1)]
	return messageID{last.ID, last.Entries, 0}
}

func (l *ledgerList) entriesFrom(id messageID) (n int64) {
	i, exists := l.find(id)
	for _, later := range l.ledgers[i:] {
		n += later.Entries
	}
	if exists {
		n -= id.Entry
	}
	return max(n, 0)
}
