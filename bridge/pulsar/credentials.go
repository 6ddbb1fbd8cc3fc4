package pulsar

import (
	"crypto/tls"
	"crypto/x509"
	"encoding/base64"
	"errors"
	"fmt"
	"net/http"
	"os"
	"reflect"
	"sync"

	pulsargo "github.com/apache/pulsar-client-go/pulsar"
	"github.com/apache/pulsar-client-go/pulsar/auth"

	"github.com/weirstream/weir/stream"
)

// providers holds the authentication providers whose Init has succeeded. Each new client would call Init again, which is not safe while
// other clients use the provider, and several sources and targets can share one.
var providers = struct {
	sync.Mutex
	initialized map[auth.Provider]bool
}{initialized: map[auth.Provider]bool{}}

type withoutInit struct{ auth.Provider }

func (withoutInit) Init() error { return nil }

// initializedProvider returns a provider that any number of clients can share.
func initializedProvider(a pulsargo.Authentication) (auth.Provider, error) {
	if a == nil {
		return auth.NewAuthDisabled(), nil
	}
	provider, ok := a.(auth.Provider)
	if !ok || !reflect.ValueOf(provider).Comparable() {
		return nil, stream.Permanent(fmt.Errorf("Cluster.Client.Authentication is a %T, not a pointer that implements auth.Provider; "+
			"create it with a function of the Pulsar client, such as NewAuthenticationToken", a))
	}
	providers.Lock()
	defer providers.Unlock()
	if !providers.initialized[provider] {
		if err := provider.Init(); err != nil {
			return nil, fmt.Errorf("cannot initialize Cluster.Client.Authentication: %w", err)
		}
		providers.initialized[provider] = true
	}
	return withoutInit{provider}, nil
}

// newAdminTransport returns the default of Cluster.AdminTransport. The client's own equivalent changes http.DefaultTransport.
func newAdminTransport(o pulsargo.ClientOptions) (http.RoundTripper, error) {
	provider, err := initializedProvider(o.Authentication)
	if err != nil {
		return nil, err
	}
	config, err := adminTLS(o, provider)
	if err != nil {
		return nil, stream.Permanent(fmt.Errorf("invalid TLS settings in Cluster.Client: %w", err))
	}
	base := &http.Transport{Proxy: http.ProxyFromEnvironment, TLSClientConfig: config, IdleConnTimeout: requestTimeout}
	switch name := provider.Name(); name {
	case "", "tls":
		return base, nil
	case "token", "basic": // OAuth 2 calls itself "token"
		return authorizingTransport{base, provider}, nil
	default:
		return nil, stream.Permanent(fmt.Errorf("authentication method %q needs a Cluster.AdminTransport that adds its credentials", name))
	}
}

func adminTLS(o pulsargo.ClientOptions, provider auth.Provider) (*tls.Config, error) {
	config := o.TLSConfig.Clone()
	if config == nil {
		config = &tls.Config{
			InsecureSkipVerify: o.TLSAllowInsecureConnection, CipherSuites: o.TLSCipherSuites,
			MinVersion: o.TLSMinVersion, MaxVersion: o.TLSMaxVersion,
		}
	}
	if o.TLSConfig == nil && o.TLSTrustCertsFilePath != "" {
		text, err := os.ReadFile(o.TLSTrustCertsFilePath)
		if config.RootCAs = x509.NewCertPool(); !config.RootCAs.AppendCertsFromPEM(text) {
			return nil, errors.Join(fmt.Errorf("found no certificate in %s", o.TLSTrustCertsFilePath), err)
		}
	}
	if provider.Name() != "tls" && o.TLSCertificateFile != "" {
		provider = auth.NewAuthenticationTLS(o.TLSCertificateFile, o.TLSKeyFilePath)
	}
	if provider.Name() == "tls" { // for each connection, so that a renewed certificate is used
		config.GetClientCertificate = func(*tls.CertificateRequestInfo) (*tls.Certificate, error) { return provider.GetTLSCertificate() }
	}
	return config, nil
}

// An authorizingTransport adds credentials to every request, including one that a broker has redirected to the topic's owner.
type authorizingTransport struct {
	base     http.RoundTripper
	provider auth.Provider
}

func (t authorizingTransport) RoundTrip(req *http.Request) (*http.Response, error) {
	if req.Response != nil && req.Response.TLS != nil && req.URL.Scheme != "https" {
		return nil, errors.New("the broker redirects to an address without TLS; set webServicePortTls on all brokers")
	}
	secret, err := t.provider.GetData()
	if err != nil {
		return nil, fmt.Errorf("cannot get credentials: %w", err)
	}
	value := "Bearer " + string(secret)
	if t.provider.Name() == "basic" {
		value = "Basic " + base64.StdEncoding.EncodeToString(secret)
	}
	req = req.Clone(req.Context())
	req.Header.Set("Authorization", value)
	return t.base.RoundTrip(req)
}
