package worker

import (
	"context"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"
)

const abortOrphansTimeout = 10 * time.Second

// abortOrphans aborts, in the background, the transactions left open by departed group members. Their tasks cannot be
// opened until then. If the abort fails, the transactions eventually time out.
func (m *taskManager) abortOrphans(ctx context.Context) {
	if m.cfg.Orphans == nil {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, abortOrphansTimeout)
	m.background.Add(1)
	go func() {
		defer m.background.Done()
		defer cancel()
		aborted, err := m.cfg.Orphans.AbortOrphans(ctx)
		if len(aborted) > 0 {
			m.cfg.Log.Info("aborted the open transactions of departed group members; their uncommitted input will be reprocessed",
				"transactional_id", aborted)
		}
		if err != nil && ctx.Err() == nil && !m.cfg.Catalog.WarnIfUnsupported(m.cfg.Log, kmsg.ListTransactions, err) {
			m.cfg.Log.Warn("cannot abort the transactions of departed group members; their tasks may be blocked until the "+
				"transaction timeout, when the brokers abort them and the tasks continue", "error", err)
		}
	}()
}
