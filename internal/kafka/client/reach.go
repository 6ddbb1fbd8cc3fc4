package client

import (
	"context"
	"crypto/tls"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"net"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// A broker that is there answers within doubt. One that has not is asked whether
// it speaks another protocol, and has probe for each answer.
const (
	doubt = time.Second
	probe = 1500 * time.Millisecond
)

// Reach waits until a broker answers the client, or the context ends. It does not
// wait for one that speaks TLS and is spoken to in plain text, or the reverse.
func Reach(ctx context.Context, client *kgo.Client) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	answer := make(chan error, 1)
	go func() { answer <- client.Ping(ctx) }()
	select {
	case err := <-answer:
		if err == nil || ctx.Err() != nil {
			return err
		}
		if other := Mismatch(ctx, client); other != nil {
			return other
		}
		return err
	case <-time.After(doubt):
	}
	if err := Mismatch(ctx, client); err != nil {
		return err
	}
	return <-answer
}

// A MismatchError is about a broker that speaks another protocol than its client.
type MismatchError struct{ text string }

func (e *MismatchError) Error() string { return e.text }

func mismatch(format string, args ...any) error { return &MismatchError{fmt.Sprintf(format, args...)} }

// Mismatch says whether one of the client's brokers speaks TLS and is spoken to in
// plain text, or the reverse. Neither side tells: a broker closes the connection,
// or waits for the rest of what it takes for a request.
func Mismatch(ctx context.Context, client *kgo.Client) error {
	brokers, _ := client.OptValue(kgo.SeedBrokers).([]string)
	config, _ := client.OptValue(kgo.DialTLSConfig).(*tls.Config)
	dial, _ := client.OptValue(kgo.Dialer).(dialer) // the client's own way, which may lead through a proxy
	secured := config != nil
	if secured {
		dial = new(net.Dialer).DialContext
	}
	if dial == nil {
		return nil
	}
	other := func(ctx context.Context, c net.Conn, host string) bool {
		if secured {
			return isPlain(ctx, c, host)
		}
		return isTLS(ctx, c, host)
	}
	ctx = context.WithValue(ctx, bare{}, &secured)
	for _, address := range brokers {
		switch {
		case !speaks(ctx, dial, address, other):
		case secured:
			return mismatch("the broker at %s speaks plain text, and TLS is turned on for the connection to it: turn it off "+
				"(the setting tls, as WEIR_TLS=false; in a program, kgo.DialTLSConfig), or use the port for TLS", address)
		default:
			return mismatch("the broker at %s speaks TLS, and the connection to it is in plain text: turn TLS on "+
				"(the setting tls, as WEIR_TLS=true; in a program, kgo.DialTLSConfig), or use the port for plain text", address)
		}
	}
	return nil
}

type dialer = func(ctx context.Context, network, address string) (net.Conn, error)

// speaks connects to a broker and sees whether it answers in a protocol.
func speaks(ctx context.Context, dial dialer, address string, protocol func(ctx context.Context, c net.Conn, host string) bool) bool {
	ctx, cancel := context.WithTimeout(ctx, probe)
	defer cancel()
	c, err := dial(ctx, "tcp", address)
	if err != nil {
		return false
	}
	defer c.Close()
	deadline, _ := ctx.Deadline()
	host, _, _ := net.SplitHostPort(address) // it was good enough to connect to
	return c.SetDeadline(deadline) == nil && protocol(ctx, c, host)
}

// isTLS begins to talk TLS. Whose certificate the broker has does not matter:
// nothing is sent to it. A refusal is an answer in TLS too.
func isTLS(ctx context.Context, c net.Conn, host string) bool {
	if _, ok := c.(*tls.Conn); ok {
		return false // the client's own function does already
	}
	err := tls.Client(c, &tls.Config{ServerName: host, InsecureSkipVerify: true}).HandshakeContext(ctx)
	var refusal *net.OpError
	return err == nil || errors.As(err, &refusal) && refusal.Op == "remote error"
}

// isPlain asks for the versions that the broker knows, which it tells everybody.
func isPlain(_ context.Context, c net.Conn, _ string) bool {
	const correlation, size = 77, 8
	request := kmsg.NewRequestFormatter(kmsg.FormatterClientID("weir")).AppendRequest(nil, kmsg.NewPtrApiVersionsRequest(), correlation)
	if _, err := c.Write(request); err != nil {
		return false
	}
	var head [size]byte // length and correlation id
	_, err := io.ReadFull(c, head[:])
	return err == nil && binary.BigEndian.Uint32(head[4:]) == correlation
}
