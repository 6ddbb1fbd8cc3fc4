package settings

import (
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"os"
	"sync"
	"time"
)

// keyPair loads a client certificate and key from files. It reloads them for each connection, so rotation needs no
// restart.
type keyPair struct {
	cert, key string

	mu   sync.Mutex
	last *tls.Certificate // last successfully loaded; guarded by mu
}

// get implements tls.Config.GetClientCertificate. The two files may not match during rotation, so on error get falls
// back to the last certificate until that expires.
func (p *keyPair) get(*tls.CertificateRequestInfo) (*tls.Certificate, error) {
	read, err := tls.LoadX509KeyPair(p.cert, p.key)
	p.mu.Lock()
	defer p.mu.Unlock()
	switch {
	case err == nil:
		p.last = &read
	case p.last == nil || p.last.Leaf == nil || time.Now().After(p.last.Leaf.NotAfter):
		return nil, fmt.Errorf("cannot load the client certificate: %w", err)
	}
	return p.last, nil
}

// caFile loads the CA certificates used to verify brokers. It reloads the file for each connection.
type caFile struct {
	file string

	mu   sync.Mutex
	last *x509.CertPool // last successfully loaded; guarded by mu
}

// get returns the certificates in the file, or the last ones loaded if the file is unreadable, as it may be during
// rotation.
func (a *caFile) get() (*x509.CertPool, error) {
	pem, err := os.ReadFile(a.file)
	read := x509.NewCertPool()
	if err == nil && !read.AppendCertsFromPEM(pem) {
		err = fmt.Errorf("%s contains no PEM certificate", a.file)
	}
	a.mu.Lock()
	defer a.mu.Unlock()
	if err == nil {
		a.last = read
	}
	if a.last == nil {
		return nil, err
	}
	return a.last, nil
}
