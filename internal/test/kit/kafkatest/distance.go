package kafkatest

import (
	"context"
	"encoding/binary"
	"net"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/weirstream/weir/internal/sys/sleep"
)

// A Distance delays Fetch and ListOffsets only. franz-go holds a mutex during some other requests, which would stop simulated time.
type Distance time.Duration

// Dial is like the function Dial, for a broker at that distance.
func (d Distance) Dial(ctx context.Context, network, addr string) (net.Conn, error) {
	conn, err := Dial(ctx, network, addr)
	if err != nil || d == 0 {
		return conn, err
	}
	return slowConn{conn, time.Duration(d)}, nil
}

type slowConn struct {
	net.Conn
	delay time.Duration
}

func (c slowConn) Write(b []byte) (int, error) {
	if len(b) > 6 && slices.Contains([]kmsg.Key{kmsg.Fetch, kmsg.ListOffsets}, kmsg.Key(binary.BigEndian.Uint16(b[4:]))) {
		_ = sleep.For(context.Background(), c.delay)
	}
	return c.Conn.Write(b)
}
