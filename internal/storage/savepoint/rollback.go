package savepoint

import (
	"github.com/weirstream/weir/internal/data/remedy"
	"github.com/weirstream/weir/internal/storage/inventory"
)

// RollbackRemedy says how to return to a release that the last deployment keeps idle. A rollback takes a savepoint too, so it needs a
// destination.
func RollbackRemedy(last *inventory.Deployment) remedy.Remedy {
	dest := "DEST"
	if last.Backup != "" {
		dest = DestOf(last.Backup)
	}
	return remedy.RollBack.With(last.ID, dest)
}
