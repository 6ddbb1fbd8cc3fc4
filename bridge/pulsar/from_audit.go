package pulsar

import (
	"context"
	"fmt"
	"runtime/debug"
	"slices"
)

const (
	clientModule = "github.com/apache/pulsar-client-go"
	// testedClient is the version whose log is known to report every entry that it drops.
	testedClient = "v0.21.0"

	// maxAuditReads limits the requests for one batch. The receiver's connection would not survive the audit of a long aborted transaction.
	maxAuditReads = 100
)

// An audit finds dropped entries without the client's log. Every entry between two deliveries must be hidden, or a chunk that does not
// complete a message. That takes a request per entry, and brokers cannot return compressed chunks, so the tested client is not audited.
type audit struct {
	missed map[string]messageID // by partition, the end of the latest entry that did not arrive; it outlasts a reopening
	reads  int                  // for the current batch
}

// newAudit returns nil if the program is known to have the tested client. build may be nil.
func newAudit(build *debug.BuildInfo) *audit {
	isTested := func(m *debug.Module) bool {
		return m.Path == clientModule && m.Version == testedClient && m.Replace == nil
	}
	if build != nil && slices.ContainsFunc(build.Deps, isTested) {
		return nil
	}
	return &audit{missed: map[string]messageID{}}
}

func (a *audit) startBatch() {
	if a != nil {
		a.reads = 0
	}
}

// next returns what follows the position of p: an entry that was dropped before d, or else d. If the batch has used up its requests,
// next advances p over the entries that it has checked, and returns false. l must be newer than d.
func (a *audit) next(ctx context.Context, p *partition, l *ledgerList, d delivery) (_ delivery, ok bool, _ error) {
	if !l.isSubscribed || !l.hasLedgerOf(p.read.next()) {
		return d, false, errCursorMoved
	}
	for at := l.normalize(p.read.next()); at.before(d.id); at = l.normalize(at.plusEntries(1)) {
		if a.reads == maxAuditReads {
			p.read = progressAt(at, p.read.Pinned)
			return d, false, nil
		}
		a.reads++
		entry, err := p.admin.readEntry(ctx, at)
		switch {
		case err != nil:
			return d, false, fmt.Errorf("cannot check whether the client has dropped entry %v: %w; if this persists, build with %s %s",
				at, err, clientModule, testedClient)
		case entry.isHidden, entry.chunk < entry.chunks-1:
			continue
		case a.missed[d.partition] != at.plusEntries(1): // the cursor cannot tell whether the client or a TTL has acknowledged it
			a.missed[d.partition] = at.plusEntries(1)
			return d, false, fmt.Errorf("entry %v did not arrive; the source will request it again", at)
		}
		dropped := delivery{partition: d.partition, id: at, next: at.plusEntries(1), reason: "it was requested twice, and did not arrive"}
		if entry.chunks > 1 {
			dropped.reason = orphanedChunk
		}
		return dropped, true, nil
	}
	return d, true, nil
}
