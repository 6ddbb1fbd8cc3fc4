package registry

import (
	"errors"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/sr"

	"github.com/weirstream/weir/serde"
)

// maxResponseBytes limits the body of a registry response, which the client reads into memory.
const maxResponseBytes = 16 << 20

var errResponseTooLarge = fmt.Errorf("the response is larger than %d MiB; check that the URL is that of a schema registry",
	maxResponseBytes>>20)

// withResponseLimit returns a copy of client that enforces maxResponseBytes.
func withResponseLimit(client *sr.Client) *sr.Client {
	if client == nil {
		return nil
	}
	base, ok := client.OptValue(sr.HTTPClient).(*http.Client)
	if !ok || base == nil {
		return client
	}
	limited := *base
	limited.Transport = limitedTransport{base.Transport}
	// The base transport already has the TLS configuration.
	out, err := sr.NewClient(append(slices.Clone(client.Opts()), sr.HTTPClient(&limited), sr.DialTLSConfig(nil))...)
	if err != nil {
		return client // not reached: the options were valid before
	}
	return out
}

type limitedTransport struct{ base http.RoundTripper }

// RoundTrip implements http.RoundTripper.
func (t limitedTransport) RoundTrip(req *http.Request) (*http.Response, error) {
	base := t.base
	if base == nil {
		base = http.DefaultTransport
	}
	resp, err := base.RoundTrip(req)
	if err == nil {
		resp.Body = &limitedBody{ReadCloser: resp.Body}
	}
	return resp, err
}

type limitedBody struct {
	io.ReadCloser
	size int
}

// Read implements io.Reader.
func (b *limitedBody) Read(p []byte) (int, error) {
	n, err := b.ReadCloser.Read(p)
	if b.size += n; b.size > maxResponseBytes {
		return 0, errResponseTooLarge
	}
	return n, err
}

// codeOf returns the registry error code of err, or 0.
func codeOf(err error) int {
	var resp *sr.ResponseError
	if errors.As(err, &resp) {
		return resp.ErrorCode
	}
	return 0
}

// notFound reports whether err means that a subject, version or schema does not exist.
func notFound(err error) bool {
	switch codeOf(err) {
	case sr.ErrSubjectNotFound.Code, sr.ErrVersionNotFound.Code, sr.ErrSchemaNotFound.Code, sr.ErrSubjectSoftDeleted.Code:
		return true
	}
	return false
}

// isMissingRoute reports whether err means that the registry does not implement a request.
func isMissingRoute(err error) bool {
	var resp *sr.ResponseError
	return errors.As(err, &resp) && resp.ErrorCode < 1000 &&
		(resp.StatusCode == http.StatusNotFound || resp.StatusCode == http.StatusMethodNotAllowed)
}

// classifyStartupError marks network errors and HTTP 5xx and 429 responses as transient. Other errors, such as bad
// credentials, stay permanent.
func classifyStartupError(err error) error {
	if err == nil || errors.Is(err, errResponseTooLarge) || errors.Is(err, errUnknown) || errors.Is(err, errTooManyReferences) {
		return err
	}
	var resp *sr.ResponseError
	if errors.As(err, &resp) && resp.StatusCode < http.StatusInternalServerError && resp.StatusCode != http.StatusTooManyRequests {
		return shortError{err}
	}
	return transient(err)
}

// transient marks a failed request as one that is retried.
func transient(err error) error { return serde.Temporary(shortError{err}) }

func isTransient(err error) bool {
	var temporary *serde.TemporaryError
	return errors.As(err, &temporary)
}

// shortError shortens the message of an error that may quote a whole response.
type shortError struct{ err error }

// Error implements error. It adds the HTTP status, because the client quotes only the body, which a proxy may leave empty.
func (e shortError) Error() string {
	text := shorten(e.err.Error())
	if resp, ok := errors.AsType[*sr.ResponseError](e.err); ok {
		return fmt.Sprintf("%s (HTTP %d %s)", text, resp.StatusCode, http.StatusText(resp.StatusCode))
	}
	return text
}

// Unwrap returns the original error.
func (e shortError) Unwrap() error { return e.err }

// shorten truncates a registry message, which may contain entire schemas.
func shorten(text string) string {
	const most = 1000
	if len(text) <= most {
		return text
	}
	return strings.ToValidUTF8(text[:most], "") + " ..."
}
