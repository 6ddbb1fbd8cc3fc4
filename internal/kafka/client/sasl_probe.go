package client

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/sasl"

	"github.com/weirstream/weir/internal/data/remedy"
)

// MissingSASL returns a *MismatchError if the client has no SASL mechanism and a seed broker requires one. Such a
// broker answers ApiVersions, and closes the connection at any other request without giving a reason.
func MissingSASL(ctx context.Context, client *kgo.Client) error {
	if mechanisms, _ := client.OptValue(kgo.SASL).([]sasl.Mechanism); len(mechanisms) > 0 {
		return nil
	}
	ping, cancel := context.WithTimeout(ctx, probeTimeout)
	defer cancel()
	var closed *kgo.ErrFirstReadEOF
	if err := client.Ping(ping); !errors.As(err, &closed) && !errors.Is(err, io.EOF) {
		return nil
	}
	brokers, _ := client.OptValue(kgo.SeedBrokers).([]string)
	dial, _ := client.OptValue(kgo.Dialer).(dialer)
	for _, address := range brokers {
		var offered []string
		if speaks(ctx, dial, address, func(_ context.Context, c net.Conn, _ string) bool {
			offered = requiredMechanisms(c)
			return len(offered) > 0
		}) {
			return &MismatchError{Problem: remedy.NewProblem(
				fmt.Sprintf("the broker at %s requires SASL authentication and offers %s, but the client has no credentials",
					address, strings.Join(offered, ", ")),
				"set sasl and its credentials (as in WEIR_SASL, WEIR_SASL_USER and WEIR_SASL_PASSWORD, or kgo.SASL in code)",
			)}
		}
	}
	return nil
}

// requiredMechanisms returns the SASL mechanisms that a broker offers, or nil if it serves unauthenticated clients. A
// broker lists its mechanisms when a handshake names one that it does not support.
func requiredMechanisms(c net.Conn) []string {
	handshake := kmsg.NewPtrSASLHandshakeRequest()
	handshake.Version, handshake.Mechanism = 1, "WEIR-PROBE"
	resp := handshake.ResponseKind().(*kmsg.SASLHandshakeResponse)
	body, err := roundTrip(c, handshake)
	if err != nil || resp.ReadFrom(body) != nil || resp.ErrorCode != kerr.UnsupportedSaslMechanism.Code {
		return nil
	}
	metadata := kmsg.NewPtrMetadataRequest()
	metadata.Version, metadata.Topics = 4, []kmsg.MetadataRequestTopic{}
	if _, err := roundTrip(c, metadata); err == nil || errors.Is(err, os.ErrDeadlineExceeded) {
		return nil
	}
	return resp.SupportedMechanisms
}

// roundTrip sends a request of a version without tagged fields, and returns at most 64 KiB of the response body.
func roundTrip(c net.Conn, req kmsg.Request) ([]byte, error) {
	if _, err := c.Write(kmsg.NewRequestFormatter(kmsg.FormatterClientID("weir")).AppendRequest(nil, req, 0)); err != nil {
		return nil, err
	}
	var head [8]byte // length and correlation ID
	if _, err := io.ReadFull(c, head[:]); err != nil {
		return nil, err
	}
	body := make([]byte, min(binary.BigEndian.Uint32(head[:])-4, 64<<10))
	_, err := io.ReadFull(c, body)
	return body, err
}
