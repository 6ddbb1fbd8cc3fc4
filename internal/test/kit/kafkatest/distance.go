package kafkatest

import (
	"context"
	"encoding/binary"
	"net"
	"os"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// A Distance delays Fetch and ListOffsets only. franz-go holds a mutex during some other requests, which would stop simulated time.
type Distance time.Duration

// Dial is like the function Dial, for a broker at that distance.
func (d Distance) Dial(ctx context.Context, network, addr string) (net.Conn, error) {
	conn, err := Dial(ctx, network, addr)
	if err != nil || d == 0 {
		return conn, err
	}
	return slowConn{conn, time.Duration(d), make(chan struct{}, 1)}, nil
}

type slowConn struct {
	net.Conn
	delay   time.Duration
	expired chan struct{} // holds a value while the write deadline is in the past
}

// SetWriteDeadline ends a delay, as it would end a real write. franz-go cancels a fetch in that way, and holds a mutex meanwhile.
func (c slowConn) SetWriteDeadline(t time.Time) error {
	err := c.Conn.SetWriteDeadline(t)
	fill, drain := c.expired, c.expired
	if t.IsZero() || t.After(time.Now()) {
		fill = nil
	} else {
		drain = nil
	}
	select {
	case fill <- struct{}{}:
	case <-drain:
	default:
	}
	return err
}

func (c slowConn) Write(b []byte) (int, error) {
	if len(b) > 6 && slices.Contains([]kmsg.Key{kmsg.Fetch, kmsg.ListOffsets}, kmsg.Key(binary.BigEndian.Uint16(b[4:]))) {
		select {
		case <-time.After(c.delay):
		case <-c.expired:
			return 0, os.ErrDeadlineExceeded
		}
	}
	return c.Conn.Write(b)
}
