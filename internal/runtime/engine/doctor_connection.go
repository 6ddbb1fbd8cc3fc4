package engine

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/sasl"

	"github.com/weirstream/weir/internal/data/remedy"
	"github.com/weirstream/weir/internal/job/describe"
	"github.com/weirstream/weir/internal/kafka/client"
)

// connect makes the connection, TLS and authentication checks, and reports whether a broker is usable.
func (d *doctor) connect(ctx context.Context) bool {
	var dials dialRecorder
	cl, err := client.NewKgo(append(d.clientOptions(), kgo.WithHooks(&dials, &d.tls))...)
	if err != nil {
		d.report.RejectSettings(fmt.Errorf("cannot create a Kafka client: %w", err))
		return false
	}
	d.client, d.admin = cl, kadm.NewClient(cl)
	limited, cancel := context.WithTimeout(ctx, d.timeout)
	defer cancel()
	if err := client.Reach(limited, cl); err != nil {
		d.explainConnectError(err, dials.last.Load())
		return false
	}
	d.passTLS()
	d.passAuthentication()
	return d.reachAllBrokers(ctx)
}

// explainConnectError attributes err to the connection, TLS or authentication. dialErr is the last dial error, or nil.
func (d *doctor) explainConnectError(err error, dialErr *error) {
	finding := func(fix string) describe.Finding {
		return describe.Finding{Severity: describe.Error, Problem: err.Error(), Fix: fix}
	}
	var mismatch *client.MismatchError
	var tokenRequest *url.Error
	check, f := describe.CheckAuthentication, describe.Finding{}
	switch {
	case errors.As(err, &mismatch):
		if f = describe.FindingOf(describe.Error, mismatch, ""); mismatch.TLS {
			check = describe.CheckTLS
		}
	case errors.As(err, &tokenRequest):
		f = finding("check the address of the service that issues the SASL credentials, and that it is reachable")
	case isTLSError(err):
		check, f = describe.CheckTLS, finding("set tls-ca to the CA that signed the brokers' certificates, and use a host name that they list")
	case strings.Contains(err.Error(), "remote error: tls"): // crypto/tls does not export its alerts
		check, f = describe.CheckTLS, finding("set tls-cert and tls-key to a client certificate that the brokers trust")
	case errors.Is(err, kerr.IllegalSaslState):
		f = finding("the brokers do not use SASL on this port" + remedy.List("remove the sasl settings", "use the SASL port"))
	case errors.Is(err, kerr.UnsupportedSaslMechanism):
		f = finding("set sasl to a mechanism that the brokers offer")
	case len(d.mechanisms()) > 0 && !isUnreachable(err): // some brokers reject credentials by closing the connection
		f = finding("check the sasl settings and the credentials")
	default:
		if dialErr != nil {
			err = *dialErr // more informative than a timeout
		}
		err = fmt.Errorf("no broker in %v responded: %w", d.cfg.Brokers, err)
		d.report.Begin(describe.CheckConnection).Add(finding("check the brokers setting, that Kafka is running there, and firewalls"))
		return
	}
	d.report.Begin(describe.CheckConnection).Summary = "a broker accepts connections"
	if check == describe.CheckAuthentication {
		d.passTLS()
	}
	d.report.Begin(check).Add(f)
}

// isUnreachable reports whether err is a failed dial or a timeout, as opposed to an action of the broker.
func isUnreachable(err error) bool {
	var op *net.OpError
	return errors.As(err, &op) && (op.Op == "dial" || op.Timeout()) || errors.Is(err, context.DeadlineExceeded)
}

// A tlsRecorder notes whether connections use TLS. The client's options do not tell, because a kgo.Dialer can provide TLS.
type tlsRecorder struct{ seen atomic.Bool }

// OnBrokerConnect implements kgo.HookBrokerConnect.
func (r *tlsRecorder) OnBrokerConnect(_ kgo.BrokerMetadata, _ time.Duration, conn net.Conn, err error) {
	if _, ok := conn.(interface{ ConnectionState() tls.ConnectionState }); ok && err == nil {
		r.seen.Store(true)
	}
}

func (d *doctor) usesTLS() bool {
	config, _ := d.client.OptValue(kgo.DialTLSConfig).(*tls.Config)
	return config != nil || d.tls.seen.Load()
}

func (d *doctor) mechanisms() []sasl.Mechanism {
	mechanisms, _ := d.client.OptValue(kgo.SASL).([]sasl.Mechanism)
	return mechanisms
}

func (d *doctor) passTLS() {
	c := d.report.Begin(describe.CheckTLS)
	if c.Summary = "enabled"; !d.usesTLS() {
		c.Summary = "disabled"
	}
}

func (d *doctor) passAuthentication() {
	c := d.report.Begin(describe.CheckAuthentication)
	if c.Summary = "no SASL"; len(d.mechanisms()) == 0 {
		return
	}
	name := d.mechanisms()[0].Name()
	if c.Summary = "SASL " + name; !d.usesTLS() && !strings.HasPrefix(name, "SCRAM") {
		c.Add(describe.Finding{
			Severity: describe.Warning, Problem: "SASL " + name + " sends the credentials unencrypted, because TLS is disabled",
			Fix: remedy.Choice("enable TLS", "use SCRAM"),
		})
	}
}

// reachAllBrokers connects to each broker at the address that it advertises, which may differ from the bootstrap address. It
// reports whether any responded.
func (d *doctor) reachAllBrokers(ctx context.Context) bool {
	ctx, cancel := context.WithTimeout(ctx, d.timeout)
	defer cancel()
	c := d.report.Begin(describe.CheckConnection)
	brokers, err := d.advertisedBrokers(ctx)
	if err != nil {
		c.Add(unfinished(err))
		return false
	}
	errs := make([]error, len(brokers))
	var requests sync.WaitGroup
	for i, b := range brokers {
		requests.Go(func() { _, errs[i] = listBrokers(ctx, d.client.Broker(int(b.NodeID))) })
	}
	requests.Wait()
	for i, b := range brokers {
		if errs[i] != nil {
			c.Add(describe.Finding{
				Severity: describe.Error,
				Problem: fmt.Sprintf("broker %d does not respond at its advertised address %s: %v",
					b.NodeID, net.JoinHostPort(b.Host, strconv.Itoa(int(b.Port))), errs[i]),
				Fix: remedy.Choice(
					"make that address reachable from this machine",
					"correct the broker's advertised.listeners",
				),
			})
			continue
		}
		d.reachable = append(d.reachable, b)
	}
	d.brokerCount = len(brokers)
	c.Summary = fmt.Sprintf("%d of %d brokers respond", len(d.reachable), len(brokers))
	return len(d.reachable) > 0
}

// advertisedBrokers returns the broker list of the first bootstrap broker that responds. The client itself would send the request
// to an advertised address, and those may all be unreachable.
func (d *doctor) advertisedBrokers(ctx context.Context) (_ kadm.BrokerDetails, err error) {
	type response struct {
		brokers kadm.BrokerDetails
		err     error
	}
	seeds := d.client.SeedBrokers()
	responses := make(chan response, len(seeds))
	for _, seed := range seeds {
		go func() {
			brokers, err := listBrokers(ctx, seed)
			responses <- response{brokers, err}
		}()
	}
	for range seeds {
		r := <-responses
		if err = r.err; err == nil {
			return r.brokers, nil
		}
	}
	return nil, err
}

func listBrokers(ctx context.Context, from *kgo.Broker) (brokers kadm.BrokerDetails, _ error) {
	req := kmsg.NewPtrMetadataRequest()
	req.Topics = []kmsg.MetadataRequestTopic{} // nil would request all topics
	resp, err := req.RequestWith(ctx, from)
	if err != nil {
		return nil, err
	}
	for _, b := range resp.Brokers {
		brokers = append(brokers, kadm.BrokerDetail{NodeID: b.NodeID, Host: b.Host, Port: b.Port})
	}
	slices.SortFunc(brokers, func(a, b kadm.BrokerDetail) int { return cmp.Compare(a.NodeID, b.NodeID) })
	return brokers, nil
}
