package cdc

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"net"
	"os"
	"sync"
	"sync/atomic"
	"time"

	"github.com/jackc/pgx/v5/pgconn"
	"github.com/jackc/pgx/v5/pgproto3"
	"golang.org/x/sync/semaphore"

	"github.com/weirstream/weir/internal/sys/sleep"
)

const (
	prefetchBytes = 8 << 20 // read ahead while a batch is being committed; one larger message is also accepted
	slabBytes     = 256 << 10
	frameHeader   = 5       // type and length of a protocol message
	maxFrameBytes = 1 << 30 // PostgreSQL's limit

	// The server writes each row separately. After a read of less than shortRead, the stream lets rows accumulate for readPause,
	// because a system call and a wakeup per row would cost more than all other work.
	shortRead = 32 << 10
	readPause = 500 * time.Microsecond
)

// walStream is a connection in replication mode. One goroutine reads ahead, up to a limit. Another sends status updates, so that the
// server keeps the connection while the consumer waits for Kafka.
type walStream struct {
	conn      net.Conn
	chunks    chan []byte         // whole protocol messages; closed after err is set
	err       error               // why reading has ended
	room      *semaphore.Weighted // bytes that may be added to chunks
	confirmed atomic.Uint64
	waiting   atomic.Int64  // since when the reader has been waiting for data, in Unix nanoseconds; 0 if it is not
	wake      chan struct{} // requests a status update
	cancel    context.CancelFunc
	running   sync.WaitGroup

	unread []byte // rest of the current chunk; belongs to the consumer
}

// startStream runs a START_REPLICATION command and takes over the connection.
func startStream(ctx context.Context, conn *pgconn.PgConn, command string, senderTimeout time.Duration) (*walStream, error) {
	query, err := (&pgproto3.Query{String: command}).Encode(nil)
	if err == nil {
		err = conn.SyncConn(ctx)
	}
	if err == nil {
		_, err = conn.Conn().Write(query)
	}
	if err != nil {
		disconnect(conn)
		return nil, err
	}
	w := &walStream{conn: conn.Conn(), chunks: make(chan []byte, 4096), room: semaphore.NewWeighted(prefetchBytes),
		wake: make(chan struct{}, 1)}
	background, cancel := context.WithCancel(context.Background())
	w.cancel = cancel
	w.running.Go(func() {
		defer close(w.chunks)
		w.err = w.read(background, silenceLimit(senderTimeout))
	})
	if err := w.awaitCopyMode(ctx); err != nil {
		w.close()
		return nil, err
	}
	interval := time.Second
	if senderTimeout > 0 {
		interval = min(interval, senderTimeout/4)
	}
	w.running.Go(func() { w.sendUpdates(background, interval) })
	return w, nil
}

// silenceLimit returns the time after which a server that sends nothing counts as unreachable, or 0 for no limit. While the server
// decodes a large transaction of other tables, it responds only after half of wal_sender_timeout, and never if that is disabled.
func silenceLimit(senderTimeout time.Duration) time.Duration {
	if senderTimeout == 0 {
		return 0
	}
	return max(queryTimeout, 2*senderTimeout)
}

func (w *walStream) awaitCopyMode(ctx context.Context) error {
	for {
		if _, err := w.wait(ctx, nil); err != nil {
			return err
		}
		for len(w.unread) > 0 {
			if kind, _, err := w.nextFrame(); err != nil || kind == 'W' { // CopyBothResponse
				return err
			}
		}
	}
}

// read sends the server's messages to w.chunks until an error occurs.
func (w *walStream) read(ctx context.Context, silence time.Duration) error {
	var buf []byte // an incomplete message, followed by free capacity
	for needed := frameHeader; ; {
		if cap(buf) < needed || cap(buf)-len(buf) < 1024 && needed < slabBytes {
			buf = append(make([]byte, 0, max(needed, slabBytes)+1024), buf...)
		}
		now := time.Now()
		if silence > 0 {
			_ = w.conn.SetReadDeadline(now.Add(silence))
		}
		w.waiting.Store(now.UnixNano())
		n, err := w.conn.Read(buf[len(buf):cap(buf)])
		w.waiting.Store(0)
		if n == 0 && errors.Is(err, os.ErrDeadlineExceeded) {
			return fmt.Errorf("the server has sent nothing for %v", silence)
		} else if n == 0 && err != nil {
			return fmt.Errorf("the replication connection has ended: %w", err)
		}
		buf = buf[:len(buf)+n]
		var whole int
		if whole, needed, err = splitFrames(buf); err != nil {
			return err
		}
		if whole == 0 {
			continue
		}
		if err := w.deliver(ctx, buf[:whole]); err != nil {
			return err
		}
		if buf = buf[whole:]; n < shortRead && len(buf) == 0 {
			_ = sleep.For(ctx, readPause)
		}
	}
}

// splitFrames returns the length of the complete messages at the start of buf, and the size that the next one is known to have.
func splitFrames(buf []byte) (whole, needed int, err error) {
	for len(buf)-whole >= frameHeader {
		length := binary.BigEndian.Uint32(buf[whole+1:])
		if length < 4 || length > maxFrameBytes {
			return 0, 0, fmt.Errorf("the server sent a message with the invalid length %d", length)
		}
		if size := 1 + int(length); size > len(buf)-whole {
			return whole, size, nil
		}
		whole += 1 + int(length)
	}
	return whole, frameHeader, nil
}

func weight(chunk []byte) int64 { return int64(min(len(chunk), prefetchBytes)) }

func (w *walStream) deliver(ctx context.Context, chunk []byte) error {
	if err := w.room.Acquire(ctx, weight(chunk)); err != nil {
		return err
	}
	select {
	case w.chunks <- chunk:
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

// ready reports whether a message is available without waiting.
func (w *walStream) ready() bool { return len(w.unread) > 0 || len(w.chunks) > 0 }

// wait blocks until nextFrame can be called. It returns false if the timeout comes first.
func (w *walStream) wait(ctx context.Context, timeout <-chan time.Time) (bool, error) {
	if len(w.unread) > 0 {
		return true, nil
	}
	select {
	case chunk, ok := <-w.chunks:
		if !ok {
			return false, w.err
		}
		w.room.Release(weight(chunk))
		w.unread = chunk
		return true, nil
	case <-timeout:
		return false, nil
	case <-ctx.Done():
		return false, ctx.Err()
	}
}

// nextFrame returns the next protocol message. Its memory is never reused.
func (w *walStream) nextFrame() (kind byte, body []byte, err error) {
	size := 1 + int(binary.BigEndian.Uint32(w.unread[1:]))
	kind, body, w.unread = w.unread[0], w.unread[frameHeader:size], w.unread[size:]
	switch kind {
	case 'E':
		var response pgproto3.ErrorResponse
		if err = response.Decode(body); err == nil {
			err = pgconn.ErrorResponseToPgError(&response)
		}
	case 'N':
		var notice pgproto3.ErrorResponse // has the same fields
		if notice.Decode(body) == nil && isSkippedPublication(pgconn.ErrorResponseToPgError(&notice)) {
			err = pgconn.ErrorResponseToPgError(&notice)
		}
	case 'c', 'C': // CopyDone, CommandComplete
		err = errors.New("the server has ended replication, as it does when it shuts down")
	}
	return kind, body, err
}

// confirm allows the server to discard the log before l.
func (w *walStream) confirm(l lsn) {
	if w.confirmed.Swap(uint64(l)) != uint64(l) {
		select {
		case w.wake <- struct{}{}:
		default:
		}
	}
}

func (w *walStream) sendUpdates(ctx context.Context, interval time.Duration) {
	ticker := time.NewTicker(interval)
	defer ticker.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case <-ticker.C:
		case <-w.wake:
		}
		since := w.waiting.Load()
		quiet := since != 0 && time.Since(time.Unix(0, since)) > interval
		if _, err := w.conn.Write(statusUpdate(lsn(w.confirmed.Load()), quiet)); err != nil {
			return // the reader fails too
		}
	}
}

// statusUpdate encodes a standby status update. The server ignores the position 0.
func statusUpdate(confirmed lsn, requestReply bool) []byte {
	const length = 4 + 1 + 4*8 + 1
	m := append(binary.BigEndian.AppendUint32([]byte{'d'}, length), 'r')
	for range 3 { // written, flushed, applied
		m = binary.BigEndian.AppendUint64(m, uint64(confirmed))
	}
	m = binary.BigEndian.AppendUint64(m, uint64(time.Now().UnixMicro()-postgresEpoch))
	if requestReply {
		return append(m, 1)
	}
	return append(m, 0)
}

func (w *walStream) close() {
	w.cancel()
	_ = w.conn.SetWriteDeadline(time.Now().Add(time.Second))
	if confirmed := lsn(w.confirmed.Load()); confirmed != 0 {
		terminate := []byte{'X', 0, 0, 0, 4}
		_, _ = w.conn.Write(append(statusUpdate(confirmed, false), terminate...))
	}
	_ = w.conn.Close()
	w.running.Wait()
}
