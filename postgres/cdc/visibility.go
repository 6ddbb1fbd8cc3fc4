package cdc

import (
	"context"
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/jackc/pgx/v5/pgconn"

	"github.com/weirstream/weir/internal/sys/sleep"
)

// visibility says which transactions a snapshot sees as finished.
type visibility struct {
	text    string // as pg_snapshot
	xmin    uint64
	xmax    uint64
	running map[uint64]bool
}

func readVisibility(ctx context.Context, conn *pgconn.PgConn) (v visibility, err error) {
	row, err := queryRow(ctx, conn, "SELECT pg_current_snapshot()", 1)
	if err != nil {
		return v, err
	}
	return parseVisibility(row[0])
}

func parseVisibility(text string) (visibility, error) {
	v := visibility{text: text, running: map[uint64]bool{}}
	for i, field := range strings.FieldsFunc(text, func(r rune) bool { return r == ':' || r == ',' }) { // xmin:xmax:xid,xid
		xid, err := strconv.ParseUint(field, 10, 64)
		switch {
		case err != nil:
			return v, fmt.Errorf("unexpected snapshot %q", text)
		case i == 0:
			v.xmin = xid
		case i == 1:
			v.xmax = xid
		case i > 1:
			v.running[xid] = true
		}
	}
	return v, nil
}

func (v visibility) sees(xid uint64) bool { return xid < v.xmax && !v.running[xid] }

// seesLogged is sees for a transaction ID of the log, which lacks the epoch.
func (v visibility) seesLogged(xid uint32) bool {
	return v.sees(v.xmax + uint64(int32(xid-uint32(v.xmax))))
}

// includes reports whether v sees every transaction that other sees.
func (v visibility) includes(other visibility) bool {
	for xid := range v.running {
		if other.sees(xid) {
			return false
		}
	}
	for xid := v.xmax; xid < other.xmax; xid++ {
		if other.sees(xid) {
			return false
		}
	}
	return true
}

// awaitVisible waits until new statements see certain transactions. A commit is in the log before it is visible, for a long time if it
// waits for a synchronous standby.
func (s *session) awaitVisible(ctx context.Context, done func(now visibility) bool) error {
	backoff := sleep.Backoff{Min: time.Millisecond, Max: 100 * time.Millisecond}
	for {
		now, err := readVisibility(ctx, s.conn.PgConn())
		if err == nil && done(now) {
			return nil
		}
		if err == nil {
			err = backoff.Wait(ctx)
		}
		if err != nil {
			return fmt.Errorf("stopped waiting for committed changes to become visible to queries (they stay invisible while a synchronous "+
				"standby is unavailable): %w", err)
		}
	}
}
