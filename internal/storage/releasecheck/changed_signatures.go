package releasecheck

import (
	"cmp"
	"fmt"

	"github.com/weirstream/weir/internal/data/remedy"
	"github.com/weirstream/weir/internal/storage/inventory"
)

// redefinition describes the difference that IsRedefined has found, to follow the subject of a message.
func redefinition(t inventory.Topic, c *Change) string {
	return fmt.Sprintf("%sis now defined as `%s` but was as `%s`",
		c.location(), cmp.Or(inventory.SignatureOf(c.Node), "(no signature)"), t.Signature)
}

// compareSignature refuses data that was computed under another signature, and reports whether it has. compareViews judges empty views.
func (c *comparer) compareSignature(change *Change, stored inventory.Topic) (refused bool) {
	const problem = "%s %s, so its %s would mean something else"
	switch n := change.Node; {
	case !stored.IsRedefined(n):
		return false
	case change.Role == inventory.Repartition && c.statements.isSerial(n):
		c.drainSerialTable(change)
		return false
	case c.facts.Empty[change.Stored]:
		return false
	case change.Role == inventory.Repartition:
		change.refuse(problem, change.subject(), redefinition(stored, change), "unprocessed records").
			Advise(remedy.Revert.With(), stopDrainedRemedy, remedy.BackfillToo.With("the stores that it feeds"))
	case n.Derived: // it could not start empty under another name
		change.refuse(problem, change.subject(), redefinition(stored, change), "stored rows").Advise(revertRemedy, remedy.NewApplication.With())
	default:
		change.refuse(problem, change.subject(), redefinition(stored, change), "stored rows").Advise(revertRemedy, emptyRemedy)
	}
	return true
}
