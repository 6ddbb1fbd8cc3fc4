package acl

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// MissingError lists the required ACLs that an application lacks.
type MissingError struct{ Permissions []Permission }

func (e *MissingError) Error() string {
	return "the application is missing required ACLs: " + List(e.Permissions) +
		". Grant them with kafka-acls.sh; streamrun describe JOB --acls prints the commands"
}

// Unwrap returns the Kafka authorization errors that correspond to the missing ACLs.
func (e *MissingError) Unwrap() (errs []error) {
	for _, r := range e.Permissions {
		if err := kinds[r.Kind].refusal; !slices.ContainsFunc(errs, func(has error) bool { return errors.Is(has, err) }) {
			errs = append(errs, err)
		}
	}
	return errs
}

// kinds maps each resource type to its display names and its authorization error.
var kinds = map[kmsg.ACLResourceType]struct {
	one, many string
	refusal   error
}{
	kmsg.ACLResourceTypeTopic:           {"topic", "topics", kerr.TopicAuthorizationFailed},
	kmsg.ACLResourceTypeGroup:           {"group", "groups", kerr.GroupAuthorizationFailed},
	kmsg.ACLResourceTypeTransactionalId: {"transactional id", "transactional ids", kerr.TransactionalIDAuthorizationFailed},
}

// maxListed is the maximum number of resource names that List prints per permission.
const maxListed = 5

// List formats permissions for messages, grouping the operations by resource.
func List(perms []Permission) string {
	var of, texts []string // resources, and the operations on each
	for _, r := range perms {
		names, more := r.Of, ""
		if len(names) > maxListed {
			names, more = names[:maxListed], fmt.Sprintf(" and %d more", len(names)-maxListed)
		}
		kind := kinds[r.Kind].one
		if len(names) > 1 {
			kind = kinds[r.Kind].many
		}
		resource := kind + " " + strings.Join(names, ", ") + more
		if i := slices.Index(of, resource); i >= 0 {
			texts[i] += ", " + r.OperationName()
		} else {
			of, texts = append(of, resource), append(texts, r.OperationName())
		}
	}
	for i := range of {
		texts[i] += " on " + of[i]
	}
	return strings.Join(texts, "; ")
}

// split separates required from optional permissions, and sorts the optional ones by the consequence of lacking them.
func split(perms []Permission) (needed, useful []Permission) {
	for _, r := range perms {
		if r.Without == "" {
			needed = append(needed, r)
		} else {
			useful = append(useful, r)
		}
	}
	slices.SortStableFunc(useful, func(a, b Permission) int { return cmp.Compare(a.Without, b.Without) })
	return needed, useful
}
