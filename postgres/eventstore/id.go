package eventstore

import (
	"cmp"
	"errors"
	"fmt"
	"strings"
	"unicode/utf8"

	"github.com/weirstream/weir/event"
	"github.com/weirstream/weir/stream"
)

// ErrInvalid is wrapped by the error for an ID, a command envelope or an event that cannot be stored. Nothing was written.
var ErrInvalid = errors.New("invalid argument")

// Limits in bytes. Together they stay below PostgreSQL's limit for an index entry, 2,704 bytes.
const (
	maxName    = 128 // of an aggregate type or a projection
	maxTenant  = 256
	maxKey     = 1024
	maxCommand = 512 // each of a command's ID, source and correlation ID
)

// ID identifies one aggregate. Key is required, and has at most 1,024 bytes; Tenant is optional, and has at most 256.
type ID struct{ Tenant, Key string }

var (
	escapeTenant   = strings.NewReplacer("%", "%25", "/", "%2F")
	unescapeTenant = strings.NewReplacer("%25", "%", "%2F", "/")
)

// String returns the Kafka record key of the aggregate's events: "tenant/key", or the key alone if there is no tenant and the
// key contains no slash. Different IDs have different record keys.
func (id ID) String() string {
	if id.Tenant == "" && !strings.Contains(id.Key, "/") {
		return id.Key
	}
	return escapeTenant.Replace(id.Tenant) + "/" + id.Key
}

// ParseID returns the ID whose [ID.String] is recordKey.
func ParseID(recordKey string) ID {
	tenant, key, found := strings.Cut(recordKey, "/")
	if !found {
		return ID{Key: recordKey}
	}
	return ID{unescapeTenant.Replace(tenant), key}
}

func (id ID) compare(other ID) int {
	return cmp.Or(strings.Compare(id.Tenant, other.Tenant), strings.Compare(id.Key, other.Key))
}

func (id ID) check() error {
	if id.Key == "" {
		return invalid("the aggregate's key is empty")
	}
	return cmp.Or(checkText("the tenant", id.Tenant, maxTenant), checkText("the aggregate's key", id.Key, maxKey))
}

func checkCommand(id ID, command event.Meta) error {
	if command.Tenant != "" && command.Tenant != id.Tenant {
		return invalid("the command belongs to tenant %.80q, but the aggregate to tenant %.80q", command.Tenant, id.Tenant)
	}
	return cmp.Or(id.check(), checkText("the command's ID", command.ID, maxCommand),
		checkText("the command's source", command.Source, maxCommand), checkText("the correlation ID", command.Correlation, maxCommand))
}

// checkText rejects text that PostgreSQL would reject, because a server error aborts the caller's transaction.
func checkText(what, text string, limit int) error {
	switch {
	case len(text) > limit:
		return invalid("%s has %d bytes; the limit is %d", what, len(text), limit)
	case !utf8.ValidString(text) || strings.Contains(text, "\x00"):
		return invalid("%s, %.80q, is not valid UTF-8 or contains a NUL byte", what, text)
	}
	return nil
}

// checkName validates a name from the program's configuration. The error is not an ErrInvalid, because no request caused it.
func checkName(field, name string) error {
	if name == "" || checkText(field, name, maxName) != nil {
		return fmt.Errorf("%s is %.80q; it must be UTF-8 text of 1 to %d bytes", field, name, maxName)
	}
	return nil
}

func invalid(format string, args ...any) error {
	return stream.Permanent(fmt.Errorf("%w: %w", ErrInvalid, fmt.Errorf(format, args...)))
}
