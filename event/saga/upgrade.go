package saga

import (
	"bytes"
	"fmt"
	"slices"
	"strings"

	"github.com/weirstream/weir/internal/data/sagadef"
)

// In format 1, the next signal of each step that progress.Signals lists is the row "SAGA:STEP" of the variable "signals". Versions up to
// c6150998 write only that. Versions 4587dafa and 610407de write the inbox too, and mark its entries that have such a row as Shared.
// A difference between the two shows what c6150998 has done since.

func (s *storedInbox) sharedKey(step string) string { return s.saga + ":" + step }

// upgrade moves the signals of format 1 into an inbox that was just loaded.
//
// It clears Shared, p.Signals and the rows together. Version 610407de, which may run the saga next, would take a Shared signal that
// p.Signals lacks for a consumed one.
func (b *inbox) upgrade(p *progress) {
	steps := slices.Clone(p.Signals)
	for _, e := range b.Waiting {
		if e.Shared {
			steps = with(steps, e.Step)
		}
	}
	for _, step := range steps {
		b.followFormat1(p, step)
		b.stored.obsolete = append(b.stored.obsolete, b.stored.sharedKey(step))
	}
	for i := range b.Waiting {
		b.Waiting[i].Shared = false
	}
	p.Signals = nil
}

// followFormat1 applies the changes that only format 1 has for a step.
func (b *inbox) followFormat1(p *progress, step string) {
	data, exists := b.stored.rows.Get(b.stored.sharedKey(step))
	isListed := slices.Contains(p.Signals, step)
	isAccepted := isListed && (slices.Contains(p.Done, step) || slices.Contains(p.Settled, step))
	if e := b.nextSignal(step); e != nil && e.Shared {
		isReplaced := exists && !bytes.Equal(data, b.stored.dataOf(*e))
		if isListed && !isAccepted && !isReplaced {
			return
		}
		b.consume(e)
	} else if b.wasShared(step, data) { // it is the copy of a signal that another step has consumed
		exists = false
	}
	if isAccepted {
		b.Received = with(b.Received, step)
	} else if exists {
		b.add(inboxEntry{Step: step, data: data})
	}
}

func (b *inbox) wasShared(step string, data []byte) bool {
	return slices.ContainsFunc(b.stored.entries, func(e inboxEntry) bool {
		return e.Shared && e.Step == step && bytes.Equal(data, b.stored.dataOf(e))
	})
}

// In the next three cases, stored data has only a text to show its kind. These texts must not change.

// upgrade sets Distinct in a report from before that field existed.
func (m *message) upgrade() {
	const doubt = "it has no event ID, and may be the same event as signal "
	m.Distinct = m.Distinct || m.Outcome == outcomeUnmatched && strings.HasPrefix(m.Error, doubt)
}

// causeNamesRefusal reports whether a refusal of step began the compensation of a saga that lacks the note of noteRefusal. The cause does
// not name the attempt, so it cannot be converted to that note.
func (t *transition) causeNamesRefusal(step string) bool {
	return strings.HasPrefix(t.Cause, "step "+t.plan.label(step)+" was refused")
}

// describeLateStep returns the reason for a saga that has passed its pivot without the note of noteRemaining.
func (t *transition) describeLateStep() string {
	return fmt.Sprintf("step %s has not run, but precedes the pivot, which the saga has passed; retry to run it, or skip it",
		t.plan.label(t.Step))
}

// A saga's ID is derived from its start and from the first name of its definition. Version c6150998 uses the current name instead, so a
// start of a renamed saga has one possible ID for each name.
//
// A start that a restore reads again must get the ID that it had, or participants run its steps twice. The savepoint cannot tell which,
// because any version may have run after it. The reply topic can, but the saga may read the start before the replies. The restore
// therefore reads them first, and marks their IDs as used in the restored state. A mark is deleted when its saga expires.

// possibleIDs derives an ID from each of prefixes, followed by parts.
func possibleIDs(prefixes []string, parts ...string) []string {
	ids := make([]string, len(prefixes))
	for i, prefix := range prefixes {
		ids[i] = deriveID(append([]string{prefix}, parts...)...)
	}
	return ids
}

// chooseID returns the first of ids that is marked as used, or else the first.
func chooseID(ids []string, marks inboxRows) string {
	if len(ids) == 1 {
		return ids[0]
	}
	for _, id := range ids {
		if _, isUsed := marks.Get(sagadef.UsedIDEntry(id)); isUsed {
			return id
		}
	}
	return ids[0]
}
