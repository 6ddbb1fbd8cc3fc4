package access

import (
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"os"
	"slices"
	"sync"
	"time"
)

// reloadInterval is how long the content of a file, or the result of verifying a certificate, is reused.
const reloadInterval = time.Second

// Credentials holds the certificates and tokens of a Config, and reloads their files so that rotation needs no restart.
// It is safe for concurrent use.
type Credentials struct {
	cfg                Config
	cert               source[*tls.Certificate]
	roots, clientRoots source[*x509.CertPool]
	tokens, peerTokens source[[]string]
}

// New returns the credentials of a validated Config. It reads no files: call Load before any other method.
func New(cfg Config, log *slog.Logger) *Credentials {
	c := &Credentials{cfg: cfg}
	c.tokens.value, c.peerTokens.value = slices.Clone(cfg.Tokens), slices.Clone(cfg.PeerTokens)
	c.cert.watch("queries-tls-cert", cfg.CertFile, log, func(file string) (*tls.Certificate, error) {
		pair, err := tls.LoadX509KeyPair(file, cfg.KeyFile)
		return &pair, err
	})
	c.roots.watch("queries-tls-ca", cfg.CAFile, log, readRoots)
	c.clientRoots.watch("queries-client-ca", cfg.ClientCAFile, log, readRoots)
	c.tokens.watch("queries-token-file", cfg.TokenFile, log, readTokens)
	c.peerTokens.watch("queries-peer-token-file", cfg.PeerTokenFile, log, readTokens)
	return c
}

// Load reads the files for the first time.
func (c *Credentials) Load() error {
	if err := errors.Join(c.cert.load(), c.roots.load(), c.clientRoots.load(), c.tokens.load(), c.peerTokens.load()); err != nil {
		return err
	}
	for _, token := range c.peerTokens.get() {
		if containsToken(c.tokens.get(), token) {
			return errors.New("queries-peer-token must differ from queries-token, or every client could read the stores that are not exposed")
		}
	}
	return nil
}

// CannotAuthenticateToPeers reports whether instances can authenticate to each other only with their certificate, and its
// extended key usage rules that out.
func (c *Credentials) CannotAuthenticateToPeers() bool {
	cert := c.cert.get()
	if c.cfg.ClientCAFile == "" || c.cfg.HasToken() || cert == nil || cert.Leaf == nil {
		return false
	}
	usages := cert.Leaf.ExtKeyUsage
	isRestricted := len(usages)+len(cert.Leaf.UnknownExtKeyUsage) > 0
	return isRestricted && !slices.Contains(usages, x509.ExtKeyUsageClientAuth) && !slices.Contains(usages, x509.ExtKeyUsageAny)
}

// source is a value that is either fixed or reloaded from a file.
type source[T any] struct {
	setting, file string // file is empty for a fixed value
	read          func(file string) (T, error)
	log           *slog.Logger

	mu      sync.Mutex // guards the fields below
	value   T          // last successfully loaded
	checked time.Time
	failing bool // the current failure has been logged
}

func (s *source[T]) watch(setting, file string, log *slog.Logger, read func(string) (T, error)) {
	s.setting, s.file, s.log, s.read = setting, file, log, read
}

func (s *source[T]) load() error {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.loadLocked()
}

func (s *source[T]) loadLocked() error {
	if s.file == "" {
		return nil
	}
	s.checked = time.Now()
	value, err := s.read(s.file)
	if err == nil {
		s.value = value
	}
	return prefix(s.setting, err)
}

// get returns the current value. A file may be missing or incomplete during rotation, so get then returns the previous value.
func (s *source[T]) get() T {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.file != "" && time.Since(s.checked) >= reloadInterval {
		err := s.loadLocked()
		if err != nil && !s.failing {
			s.log.Warn("cannot reload a certificate, key or token file of the query port; using its previous content until "+
				"the file is valid again", "error", err)
		}
		s.failing = err != nil
	}
	return s.value
}

func readRoots(file string) (*x509.CertPool, error) {
	pem, err := readFile(file)
	roots := x509.NewCertPool()
	if err == nil && !roots.AppendCertsFromPEM(pem) {
		err = fmt.Errorf("%s contains no PEM certificate", file)
	}
	return roots, err
}

// maxFileBytes limits the size of a token or CA file.
const maxFileBytes = 4 << 20

func readFile(file string) ([]byte, error) {
	f, err := os.Open(file)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	text, err := io.ReadAll(io.LimitReader(f, maxFileBytes+1))
	if len(text) > maxFileBytes {
		return nil, fmt.Errorf("%s is larger than %d bytes", file, maxFileBytes)
	}
	return text, err
}
