package settings

import (
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"os"
	"sync"
	"time"
)

// A keyPair is a client's certificate in two files. They are read for each
// connection: whoever renews the certificate need not start the job again.
type keyPair struct {
	cert, key string

	mu   sync.Mutex
	last *tls.Certificate // that could be read
}

// get is a tls.Config's GetClientCertificate. While the files are being replaced,
// they may not fit each other: until the last certificate expires, it does.
func (p *keyPair) get(*tls.CertificateRequestInfo) (*tls.Certificate, error) {
	read, err := tls.LoadX509KeyPair(p.cert, p.key)
	p.mu.Lock()
	defer p.mu.Unlock()
	switch {
	case err == nil:
		p.last = &read
	case p.last == nil || p.last.Leaf == nil || time.Now().After(p.last.Leaf.NotAfter):
		return nil, fmt.Errorf("the client's certificate cannot be read: %w", err)
	}
	return p.last, nil
}

// authorities are the certificates in a file that brokers' are verified by. It is read
// for each connection, as a client's own certificate is.
type authorities struct {
	file string

	mu   sync.Mutex
	last *x509.CertPool // that could be read
}

// get returns what the file holds. While it is being replaced, that is what it held
// before.
func (a *authorities) get() (*x509.CertPool, error) {
	pem, err := os.ReadFile(a.file)
	read := x509.NewCertPool()
	if err == nil && !read.AppendCertsFromPEM(pem) {
		err = fmt.Errorf("%s holds no certificate in PEM", a.file)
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
