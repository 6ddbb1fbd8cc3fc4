package registry

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"unicode"

	"github.com/twmb/franz-go/pkg/sr"
)

// wrongTypeError means that a record holds another event type than the serde's, rather than corrupt data.
type wrongTypeError struct{ error }

func wrongTypef(format string, args ...any) error { return wrongTypeError{fmt.Errorf(format, args...)} }

func isWrongType(err error) bool { return errors.As(err, &wrongTypeError{}) }

// A typeCheck decides by record names whether a writer schema describes the serde's event type.
type typeCheck struct {
	aliases []string
	strict  bool // for the members of OneOf, which have only the name to tell them apart
	latest  bool // the schema is the subject's latest, so a Go type that cannot decode one of its fields is an error of the program
	// onlyType reports whether the topic holds no other type than the one with this name. It is nil if the subject name
	// strategy implies several types.
	onlyType func(name string) (bool, error)
}

// A nameMatch is the result of comparing record names.
type nameMatch int

const (
	otherName nameMatch = iota
	otherNamespace
	sameName
)

// match compares the writer's record name with the serde's names. Namespaces count if both sides have one.
func (c typeCheck) match(format sr.SchemaType, own []string, writer string) nameMatch {
	fold := func(name string) string { return name }
	if format == sr.TypeJSON {
		fold = func(name string) string { return foldTitle(name, !c.strict) }
	}
	writerSpace, writerName := splitName(writer)
	unqualified, conflict := false, false
	for _, name := range slices.Concat(own, c.aliases) {
		switch space, short := splitName(name); {
		case fold(name) == fold(writer) && writerSpace != "":
			return sameName
		case fold(short) != fold(writerName):
		case space != "" && writerSpace != "":
			conflict = true
		default:
			unqualified = true
		}
	}
	switch {
	case conflict:
		return otherNamespace
	case unqualified:
		return sameName
	}
	return otherName
}

// require returns an error unless the writer's record is the serde's event type. Go types are often named differently
// from JSON Schema titles, and Avro ignores namespaces, so these differences are tolerated in a topic with one type.
func (c typeCheck) require(format sr.SchemaType, own []string, writer string) error {
	match := c.match(format, own, writer)
	if match == sameName {
		return nil
	}
	if c.onlyType != nil && (format == sr.TypeJSON || match == otherNamespace) {
		if only, err := c.onlyType(writer); only || err != nil {
			return err
		}
	}
	return wrongRecord(writer, own)
}

func wrongRecord(writer string, own []string) error {
	return wrongTypef("the record type is %q, not %q; read several types with registry.OneOf, or add registry.Alias(%q) if the "+
		"type is the same", writer, own[0], writer)
}

var versionSuffix = regexp.MustCompile(`[a-z0-9 _.-]V[0-9]+$|[ _.-]v[0-9]+$`)

// foldTitle makes the titles "Order Paid", "order_paid" and "OrderPaid" equal, and optionally also "OrderPaidV2".
func foldTitle(title string, dropVersion bool) string {
	if at := versionSuffix.FindStringIndex(title); dropVersion && at != nil {
		title = title[:at[0]+1]
	}
	return strings.Map(func(r rune) rune {
		if unicode.IsLetter(r) || unicode.IsDigit(r) {
			return unicode.ToLower(r)
		}
		return -1
	}, title)
}

// splitName splits a full name at its last dot. Free text and the names of generic Go types have no namespace.
func splitName(name string) (namespace, short string) {
	at := strings.LastIndexByte(name, '.')
	if at < 0 || strings.ContainsAny(name[at:], " ]") {
		return "", name
	}
	return name[:at], name[at+1:]
}

func qualify(namespace, name string) string {
	if namespace == "" || strings.Contains(name, ".") {
		return name
	}
	return namespace + "." + name
}

// recordName returns the title of a JSON Schema or the full name of an Avro schema, or "".
func recordName(s sr.Schema) string {
	var root map[string]any
	_ = json.Unmarshal([]byte(s.Schema), &root) // a schema need not be an object
	text := func(key string) string {
		value, _ := root[key].(string)
		return value
	}
	if s.Type == sr.TypeJSON {
		return text("title")
	}
	return qualify(text("namespace"), text("name"))
}

// isOnlyType reports whether all versions of a topic's subject have the given record name. If none of the subjects exists,
// as for a mirrored topic, the topic subjects under which the schema was registered decide.
func (r *Registry) isOnlyType(ctx context.Context, subjects []string, w resolvedSchema, name string) (bool, error) {
	only, exists, err := r.anyHasOnlyName(ctx, subjects, w.Type, name)
	if exists || err != nil {
		return only, err
	}
	if subjects, err = r.subjectsOf(ctx, w); err != nil {
		return false, err
	}
	subjects = slices.DeleteFunc(subjects, func(s string) bool { return !strings.HasSuffix(s, "-value") && !strings.HasSuffix(s, "-key") })
	only, _, err = r.anyHasOnlyName(ctx, subjects, w.Type, name)
	return only, err
}

func (r *Registry) anyHasOnlyName(
	ctx context.Context, subjects []string, format sr.SchemaType, name string,
) (only, exists bool, err error) {
	for _, subject := range subjects {
		// Records outlive the soft deletion of their schema.
		versions, err := r.client.Schemas(sr.WithParams(ctx, sr.ShowDeleted), subject)
		if notFound(err) {
			continue
		} else if err != nil {
			return false, false, transient(fmt.Errorf("cannot list the versions of subject %s: %w", subject, err))
		}
		exists = true
		same, other := false, false
		for _, v := range versions {
			if title := recordName(v.Schema); (typeCheck{}).match(format, []string{name}, title) == sameName {
				same = true
			} else if title != "" {
				other = true
			}
		}
		if same && !other {
			return true, true, nil
		}
	}
	return false, exists, nil
}
