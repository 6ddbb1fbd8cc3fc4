package inventory

import (
	"cmp"
	"crypto/sha256"
	"fmt"
	"strings"

	"github.com/weirstream/weir/internal/data/remedy"
	"github.com/weirstream/weir/internal/dataflow/graph"
)

// maxSignature limits the recorded text of a signature, in bytes, because the whole inventory is one Kafka record.
const maxSignature = 2000

// SignatureOf returns the recorded form of a node's signature. A text that is too long, or that JSON would alter, ends in its hash.
func SignatureOf(n *graph.Node) string {
	head := strings.ToValidUTF8(n.Signature[:min(len(n.Signature), maxSignature)], "")
	if head == n.Signature {
		return head
	}
	return fmt.Sprintf("%s... (sha256 %.16x)", head, sha256.Sum256([]byte(n.Signature)))
}

// IsRedefined reports whether the stored data of a node was computed under another signature.
func (t Topic) IsRedefined(n *graph.Node) bool {
	return t.Signature != "" && !t.HasSignatureOf(n)
}

// redefinition describes the difference that IsRedefined has found, to follow the subject of a message.
func redefinition(t Topic, c *Change) string {
	return fmt.Sprintf("%sis now defined as `%s` but was as `%s`", c.location(), cmp.Or(SignatureOf(c.Node), "(no signature)"), t.Signature)
}

// compareSignature refuses data that was computed under another signature, and reports whether it has. compareViews judges empty views.
func (c *comparer) compareSignature(change *Change, stored Topic) (refused bool) {
	const problem = "%s %s, so its %s would mean something else"
	switch n := change.Node; {
	case !stored.IsRedefined(n):
		return false
	case change.Role == Repartition && c.statements.isSerial(n):
		c.drainSerialTable(change)
		return false
	case c.facts.Empty[change.Stored]:
		return false
	case change.Role == Repartition:
		change.refuse(problem, change.subject(), redefinition(stored, change), "unprocessed records").
			Advise(remedy.Revert.With(), stopDrainedRemedy, remedy.BackfillToo.With("the stores that it feeds"))
	case n.Derived: // it could not start empty under another name
		change.refuse(problem, change.subject(), redefinition(stored, change), "stored rows").Advise(revertRemedy, remedy.NewApplication.With())
	default:
		change.refuse(problem, change.subject(), redefinition(stored, change), "stored rows").Advise(revertRemedy, emptyRemedy)
	}
	return true
}
