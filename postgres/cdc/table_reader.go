package cdc

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strconv"
	"sync"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"
)

// A tableReader reads ahead by up to piecesAhead pieces, each of which ends when it reaches a limit.
const (
	piecesAhead   = 4
	maxPieceRows  = 1000
	maxPieceBytes = 1 << 20
)

// tableReader reads tables from one snapshot. It has its own goroutine, so that a slow query does not hold up the log.
type tableReader struct {
	seen visibility
	end  lsn       // all transactions in seen have committed before it
	time time.Time // by the server's clock

	conn     *pgconn.PgConn
	tables   []tableRange
	pieces   chan piece // nil until start
	cancel   context.CancelFunc
	running  sync.WaitGroup
	maxStall time.Duration
}

// tableRange is the rows of a table after a cursor, which may be nil.
type tableRange struct {
	table  table // a copy, because the feed sets the key at each inspection
	cursor []string
}

// piece is consecutive rows of a table. Each table ends with a piece that is last, even after an error.
type piece struct {
	rows   [][][]byte
	isLast bool
	err    error // why there are no more rows, unless the table has none
}

func openTableReader(ctx context.Context, base *pgx.ConnConfig) (_ *tableReader, err error) {
	config := base.Config.Copy()
	config.RuntimeParams["row_security"] = "off"   // fail instead of hiding rows that the log includes
	config.RuntimeParams["lock_timeout"] = "200ms" // continue with the next table during a migration
	config.RuntimeParams["enable_sort"] = "off"    // each new snapshot would sort the rest of the table again
	// A table without a key is read from its first page to its last.
	config.RuntimeParams["synchronize_seqscans"], config.RuntimeParams["max_parallel_workers_per_gather"] = "off", "0"
	r := &tableReader{}
	if r.conn, err = pgconn.ConnectConfig(ctx, config); err != nil {
		return nil, err
	}
	if err := r.takeSnapshot(ctx); err != nil {
		disconnect(r.conn)
		return nil, fmt.Errorf("take a snapshot: %w", err)
	}
	return r, nil
}

func (r *tableReader) takeSnapshot(ctx context.Context) (err error) {
	if err := r.conn.Exec(ctx, "BEGIN ISOLATION LEVEL REPEATABLE READ READ ONLY; SAVEPOINT unlocked").Close(); err != nil {
		return err
	}
	if r.seen, err = readVisibility(ctx, r.conn); err != nil {
		return err
	}
	row, err := queryRow(ctx, r.conn, "SELECT pg_current_wal_insert_lsn(), (extract(epoch FROM now()) * 1000000)::bigint", 2)
	if err != nil {
		return err
	}
	micros, errTime := strconv.ParseInt(row[1], 10, 64)
	r.time = time.UnixMicro(micros)
	r.end, err = parseLSN(row[0])
	return cmp.Or(errTime, err)
}

// add appends a table to those that start reads.
func (r *tableReader) add(t *table, cursor []string) {
	r.tables = append(r.tables, tableRange{*t, cursor})
}

// start begins to read, unless it has been called before. For maxStall, see send.
func (r *tableReader) start(batchRecords int, maxStall time.Duration) {
	if r.pieces != nil {
		return
	}
	ctx, cancel := context.WithCancel(context.Background())
	r.pieces, r.cancel, r.maxStall = make(chan piece, piecesAhead), cancel, maxStall
	r.running.Go(func() {
		for _, from := range r.tables {
			last := r.read(ctx, &from, min(batchRecords, maxPieceRows))
			// This releases the table's lock, and keeps the snapshot. If it fails, so do the remaining tables.
			_ = r.conn.Exec(ctx, "ROLLBACK TO unlocked").Close()
			if last.isLast = true; !r.send(ctx, last) {
				return
			}
		}
	})
}

// send passes a piece to the feed, which takes none while Kafka is unavailable. After maxStall, it therefore closes the connection, so
// that a migration does not wait for the table's lock. The rest of the snapshot then fails, and is read from a new one.
func (r *tableReader) send(ctx context.Context, p piece) bool {
	socket := r.conn.Conn()
	defer time.AfterFunc(r.maxStall, func() { _ = socket.Close() }).Stop()
	select {
	case r.pieces <- p:
		return true
	case <-ctx.Done():
		return false
	}
}

// receive sets p to the next piece. It returns false if the timeout or the end of ctx comes first.
func (r *tableReader) receive(ctx context.Context, p *piece, timeout <-chan time.Time) bool {
	select {
	case *p = <-r.pieces:
		return true
	case <-timeout:
	case <-ctx.Done():
	}
	return false
}

// read sends the pieces of a table, except for the last one, which it returns.
func (r *tableReader) read(ctx context.Context, from *tableRange, pieceRows int) (p piece) {
	rows, err := r.query(ctx, from)
	if err != nil {
		return piece{err: err}
	}
	var order addressOrder
	for size := 0; rows.NextRow(); {
		if from.table.isKeyless() {
			if p.err = order.check(rows.Values()); p.err != nil {
				_, _ = rows.Close()
				return p
			}
		}
		if len(p.rows) >= pieceRows || size >= maxPieceBytes {
			if !r.send(ctx, p) {
				break
			}
			p, size = piece{}, 0
		}
		row, n := cloneRow(rows.Values())
		p.rows, size = append(p.rows, row), size+n
	}
	_, p.err = rows.Close()
	return p
}

func (r *tableReader) query(ctx context.Context, from *tableRange) (_ *pgconn.ResultReader, err error) {
	t, filter := &from.table, []string{"true"}
	if err := lockUnchanged(ctx, r.conn, t); err != nil {
		return nil, err
	}
	if t.RowFilter != 0 {
		sql := fmt.Sprint("SELECT pg_get_expr(prqual, prrelid) FROM pg_publication_rel WHERE oid = ", t.RowFilter)
		if filter, err = queryRow(ctx, r.conn, sql, 1); err != nil {
			return nil, err
		}
	}
	query, cursor := t.copyQuery, from.cursor
	if t.isKeyless() {
		query, cursor = t.scanQuery, cursor[min(len(cursor), cursorSnapshot):]
		if err := r.conn.Exec(ctx, "SET LOCAL enable_indexscan = off").Close(); err != nil { // until the rollback after this table
			return nil, err
		}
	}
	var args [][]byte
	for _, value := range cursor {
		args = append(args, append([]byte{}, value...))
	}
	rows := r.conn.ExecParams(ctx, query(filter[0], from.cursor != nil), args, nil, nil, nil)
	// The query names the columns, and a name can have passed to another column since the inspection.
	fields := rows.FieldDescriptions()
	if !slices.EqualFunc(fields[:min(len(fields), len(t.Columns))], t.Columns, func(f pgconn.FieldDescription, c column) bool {
		return int(f.TableAttributeNumber) == c.Number || !t.needs(c)
	}) {
		_, err := rows.Close()
		return nil, cmp.Or(err, errRedefined)
	}
	return rows, nil
}

func (r *tableReader) close() {
	if r.cancel != nil {
		r.cancel()
		r.running.Wait()
	}
	disconnect(r.conn)
}

// cloneRow returns a copy of a row, and the size of its values.
func cloneRow(row [][]byte) (clone [][]byte, size int) {
	for _, value := range row {
		size += len(value)
	}
	clone, data := make([][]byte, len(row)), make([]byte, 0, size)
	for i, value := range row {
		if value != nil {
			data = append(data, value...)
			clone[i] = data[len(data)-len(value):]
		}
	}
	return clone, size
}
