package savepoint

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/url"
	"path/filepath"
	"strings"
)

// Storage holds the files under one location. Names are relative and separated by slashes. It is safe for concurrent use.
type Storage interface {
	// Put stores what write writes. The file appears, complete and durable, only if write succeeds.
	Put(ctx context.Context, name string, write func(io.Writer) error) error
	// Open returns an error that wraps fs.ErrNotExist if the file is missing.
	Open(ctx context.Context, name string) (io.ReadCloser, error)
	// List returns the names of the files and directories directly under the location. It returns an error that wraps fs.ErrNotExist if
	// the location does not exist.
	List(ctx context.Context) ([]string, error)
	// Delete removes a file. A missing file is not an error.
	Delete(ctx context.Context, name string) error
	// DeleteAll removes the location and everything under it.
	DeleteAll(ctx context.Context) error
}

// schemes holds the storage implementations by URL scheme. It changes only during initialization.
var schemes = map[string]func(*url.URL) (Storage, error){}

// Register makes a storage available under a URL scheme. It must be called from an init function. open must send no requests.
func Register(scheme string, open func(*url.URL) (Storage, error)) { schemes[scheme] = open }

// IsURL reports whether a location is a URL rather than a directory.
func IsURL(location string) bool { return strings.Contains(location, "://") }

// OpenStorage returns the storage of a location: a directory, or a URL with a registered scheme.
func OpenStorage(location string) (Storage, error) {
	if location == "" {
		return nil, errors.New("the savepoint location is empty; give a directory or an s3:// URL")
	}
	if !IsURL(location) {
		return directory(location), nil
	}
	// Until it is validated, the URL may contain a secret, so these errors do not quote it.
	u, err := url.Parse(location)
	switch {
	case err != nil:
		return nil, errors.New("the savepoint location is not a valid URL")
	case u.User != nil:
		return nil, errors.New("the savepoint location must not contain credentials, because it is logged and stored; " +
			"for S3, supply them as for any AWS SDK, for example in AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY")
	case schemes[u.Scheme] != nil:
		return schemes[u.Scheme](u)
	case u.Scheme == "s3":
		return nil, errors.New(`this binary has no S3 support; add import _ "github.com/weirstream/weir/s3" to the job and rebuild it`)
	}
	return nil, fmt.Errorf("savepoint locations with scheme %q are not supported; give a directory or an s3:// URL", u.Scheme)
}

// join returns the location of name under a location that OpenStorage accepts. It keeps the query of a URL.
func join(location, name string) string {
	if u, err := url.Parse(location); err == nil && IsURL(location) {
		return u.JoinPath(name).String()
	}
	return filepath.Join(location, name)
}

// Absolute returns a location that does not depend on the working directory.
func Absolute(location string) string {
	if path, err := filepath.Abs(location); err == nil && !IsURL(location) {
		return path
	}
	return location
}

// DestOf returns the directory or URL under which a savepoint is.
func DestOf(location string) string {
	if u, err := url.Parse(location); err == nil && IsURL(location) {
		return u.JoinPath("..").String()
	}
	return filepath.Dir(Absolute(location))
}
