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

// A MissingError lists the rights that an app cannot run without, and lacks.
type MissingError struct{ Rights []Right }

func (e *MissingError) Error() string {
	return "the brokers do not let the app do all that its topology needs; it lacks: " + List(e.Rights) +
		". An administrator grants rights with kafka-acls.sh, and streamrun describe JOB --acls prints the commands"
}

// Unwrap returns what the brokers answer to whoever tries without.
func (e *MissingError) Unwrap() (errs []error) {
	for _, r := range e.Rights {
		if err := kinds[r.Kind].refusal; !slices.ContainsFunc(errs, func(has error) bool { return errors.Is(has, err) }) {
			errs = append(errs, err)
		}
	}
	return errs
}

// kinds are the kinds of resources, for people.
var kinds = map[kmsg.ACLResourceType]struct {
	one, many string
	refusal   error
}{
	kmsg.ACLResourceTypeTopic:           {"topic", "topics", kerr.TopicAuthorizationFailed},
	kmsg.ACLResourceTypeGroup:           {"group", "groups", kerr.GroupAuthorizationFailed},
	kmsg.ACLResourceTypeTransactionalId: {"transactional id", "transactional ids", kerr.TransactionalIDAuthorizationFailed},
}

// most is how many resources are named at a time.
const most = 5

// List says for people which rights these are: by resource, with all operations.
func List(rights []Right) string {
	var of, texts []string // resources, and the operations on each
	for _, r := range rights {
		names, more := r.Of, ""
		if len(names) > most {
			names, more = names[:most], fmt.Sprintf(" and %d more", len(names)-most)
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

// split parts the rights that an app cannot run without from the others, which it
// sorts by what is gone without them.
func split(rights []Right) (needed, useful []Right) {
	for _, r := range rights {
		if r.Without == "" {
			needed = append(needed, r)
		} else {
			useful = append(useful, r)
		}
	}
	slices.SortStableFunc(useful, func(a, b Right) int { return cmp.Compare(a.Without, b.Without) })
	return needed, useful
}
