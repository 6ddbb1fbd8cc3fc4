package main

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"math/big"
	"net"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sasl/plain"
	"github.com/twmb/franz-go/pkg/sasl/scram"

	"github.com/weirstream/weir/internal/test/kit/kafkatest"
)

// A securedBroker requires ACLs of every principal except the administrator.
type securedBroker struct {
	*kafkatest.Broker
	root      *kgo.Client  // authenticated as the administrator
	admin     *kadm.Client // wraps root
	config    string       // administrator's properties file for Kafka's CLI tools
	app       []kgo.Opt    // credentials of an application that initially has no ACLs
	principal string       // the application's principal
}

// startSecuredBroker starts a real broker with an authorizer. Its client listener is named PLAINTEXT but uses the given
// security protocol.
func startSecuredBroker(t *testing.T, protocol, superuser string, settings ...string) *kafkatest.Broker {
	t.Helper()
	all := append([]string{
		"listener.security.protocol.map=PLAINTEXT:" + protocol + ",CONTROLLER:PLAINTEXT",
		"inter.broker.listener.name=PLAINTEXT",
		"authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer",
		"super.users=User:ANONYMOUS;" + superuser, // the broker is ANONYMOUS on the controller listener
	}, settings...)
	var opts []kafkatest.Option
	for _, s := range all {
		opts = append(opts, kafkatest.Set(s))
	}
	return kafkatest.Start(t, opts...)
}

// startSCRAMBroker starts a broker to which the application authenticates with SASL/SCRAM.
func startSCRAMBroker(t *testing.T, settings ...string) *securedBroker {
	const login = "org.apache.kafka.common.security."
	b := startSecuredBroker(t, "SASL_PLAINTEXT", "User:root", append(settings,
		"sasl.enabled.mechanisms=PLAIN,SCRAM-SHA-256", "sasl.mechanism.inter.broker.protocol=PLAIN",
		"listener.name.plaintext.plain.sasl.jaas.config="+login+
			`plain.PlainLoginModule required username="root" password="root" user_root="root";`,
		"listener.name.plaintext.scram-sha-256.sasl.jaas.config="+login+"scram.ScramLoginModule required;")...)
	g := &securedBroker{Broker: b, principal: "User:clicks", config: filepath.Join(t.TempDir(), "admin.properties")}
	require.NoError(t, os.WriteFile(g.config, []byte("security.protocol=SASL_PLAINTEXT\nsasl.mechanism=PLAIN\nsasl.jaas.config="+login+
		`plain.PlainLoginModule required username="root" password="root";`+"\n"), 0o600))
	g.root = kafkatest.NewClient(t, b.Addrs(), kgo.SASL(plain.Auth{User: "root", Pass: "root"}.AsMechanism()))
	g.admin = kadm.NewClient(g.root)
	altered, err := g.admin.AlterUserSCRAMs(t.Context(), nil,
		[]kadm.UpsertSCRAM{{User: "clicks", Mechanism: kadm.ScramSha256, Iterations: 4096, Password: "secret"}})
	require.NoError(t, err)
	require.NoError(t, altered.Error())
	g.app = []kgo.Opt{kgo.SASL(scram.Auth{User: "clicks", Pass: "secret"}.AsSha256Mechanism())}
	return g
}

// startTLSBroker starts a broker to which the application authenticates with a client certificate.
func startTLSBroker(t *testing.T) *securedBroker {
	a := newAuthority(t)
	b := startSecuredBroker(t, "SSL", "User:CN=root", "ssl.client.auth=required",
		"ssl.keystore.type=PEM", "ssl.keystore.location="+a.issue(pkix.Name{CommonName: "root"}),
		"ssl.truststore.type=PEM", "ssl.truststore.location="+a.file("ca", a.cert))
	g := &securedBroker{Broker: b, principal: "User:CN=clicks,O=Weir", config: filepath.Join(a.dir, "admin.properties")}
	require.NoError(t, os.WriteFile(g.config, []byte("security.protocol=SSL\nssl.keystore.type=PEM\nssl.keystore.location="+
		a.issue(pkix.Name{CommonName: "root"})+"\nssl.truststore.type=PEM\nssl.truststore.location="+a.file("ca", a.cert)+"\n"), 0o600))
	g.root = kafkatest.NewClient(t, b.Addrs(), a.dial(pkix.Name{CommonName: "root"}))
	g.admin = kadm.NewClient(g.root)
	g.app = []kgo.Opt{a.dial(pkix.Name{CommonName: "clicks", Organization: []string{"Weir"}})}
	return g
}

// An authority is a test CA that issues certificates for 127.0.0.1.
type authority struct {
	t    *testing.T
	dir  string
	cert *x509.Certificate
	key  *ecdsa.PrivateKey
}

func newAuthority(t *testing.T) *authority {
	a := &authority{t: t, dir: t.TempDir()}
	a.cert, a.key = a.sign(&x509.Certificate{Subject: pkix.Name{CommonName: "authority"}, IsCA: true, BasicConstraintsValid: true,
		KeyUsage: x509.KeyUsageCertSign})
	return a
}

// sign generates a key and a signed certificate from the template c.
func (a *authority) sign(c *x509.Certificate) (*x509.Certificate, *ecdsa.PrivateKey) {
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	require.NoError(a.t, err)
	c.SerialNumber, err = rand.Int(rand.Reader, big.NewInt(1<<62))
	require.NoError(a.t, err)
	c.NotBefore, c.NotAfter = time.Now().Add(-time.Hour), time.Now().Add(24*time.Hour)
	parent, signer := a.cert, a.key
	if parent == nil {
		parent, signer = c, key
	}
	der, err := x509.CreateCertificate(rand.Reader, c, parent, &key.PublicKey, signer)
	require.NoError(a.t, err)
	made, err := x509.ParseCertificate(der)
	require.NoError(a.t, err)
	return made, key
}

// issue writes a new certificate and its key to a PEM file and returns the path.
func (a *authority) issue(name pkix.Name) string {
	cert, key := a.sign(&x509.Certificate{Subject: name, IPAddresses: []net.IP{net.IPv4(127, 0, 0, 1)},
		KeyUsage:    x509.KeyUsageDigitalSignature,
		ExtKeyUsage: []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth, x509.ExtKeyUsageClientAuth}})
	der, err := x509.MarshalPKCS8PrivateKey(key)
	require.NoError(a.t, err)
	path := a.file(name.CommonName, cert, a.cert)
	f, err := os.OpenFile(path, os.O_APPEND|os.O_WRONLY, 0)
	require.NoError(a.t, err)
	require.NoError(a.t, pem.Encode(f, &pem.Block{Type: "PRIVATE KEY", Bytes: der}))
	require.NoError(a.t, f.Close())
	return path
}

func (a *authority) file(name string, certs ...*x509.Certificate) string {
	var text []byte
	for _, c := range certs {
		text = append(text, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: c.Raw})...)
	}
	path := filepath.Join(a.dir, name+".pem")
	require.NoError(a.t, os.WriteFile(path, text, 0o600))
	return path
}

// dial returns a client option that authenticates with a certificate for name.
func (a *authority) dial(name pkix.Name) kgo.Opt {
	file := a.issue(name)
	pair, err := tls.LoadX509KeyPair(file, file)
	require.NoError(a.t, err)
	trusted := x509.NewCertPool()
	trusted.AddCert(a.cert)
	return kgo.DialTLSConfig(&tls.Config{RootCAs: trusted, Certificates: []tls.Certificate{pair}})
}
