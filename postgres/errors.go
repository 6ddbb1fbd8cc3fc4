package postgres

import (
	"errors"
	"slices"

	"github.com/jackc/pgx/v5/pgconn"

	"github.com/weirstream/weir/stream"
)

// Classes of SQLSTATE, its first two characters.
var (
	// dataErrorClasses are errors caused by the content of a row.
	dataErrorClasses = []string{
		"21",             // cardinality violation: two keys that only the server considers equal
		"22",             // data exception: out of range, too long, invalid text
		"23",             // integrity constraint violation
		"38", "39", "P0", // raised by a function or trigger
		"44", // WITH CHECK OPTION violation
		"54", // program limit exceeded, such as the index row size
	}

	// transientClasses are server conditions that a retry can resolve.
	transientClasses = []string{
		"08",       // connection
		"25",       // invalid transaction state: read-only after a failover, idle timeout
		"40",       // transaction rollback: deadlock, serialization
		"53",       // insufficient resources: too many connections, disk full
		"55",       // object not in prerequisite state: locked, or starting
		"57",       // operator intervention: shutting down, cancelled
		"58", "XX", // system and internal errors
	}
)

func hasClass(err error, classes []string) bool {
	var pgErr *pgconn.PgError
	return errors.As(err, &pgErr) && len(pgErr.Code) == 5 && slices.Contains(classes, pgErr.Code[:2])
}

// classifyWriteError marks err as permanent if the rows caused it. Outages and schema changes stay transient.
func classifyWriteError(err error) error {
	if hasClass(err, dataErrorClasses) {
		return stream.Permanent(&detailedError{err})
	}
	return err
}

// classifyCheckError marks a server error from a schema check as permanent, unless its class is transient.
func classifyCheckError(err error) error {
	var pgErr *pgconn.PgError
	if errors.As(err, &pgErr) && !hasClass(err, transientClasses) {
		return stream.Permanent(&detailedError{err})
	}
	return err
}

// detailedError appends PostgreSQL's DETAIL and HINT to an error message.
type detailedError struct{ error }

func (r *detailedError) Error() string {
	text := r.error.Error()
	var pgErr *pgconn.PgError
	if errors.As(r.error, &pgErr) {
		if pgErr.Detail != "" {
			text += ": " + pgErr.Detail
		}
		if pgErr.Hint != "" {
			text += " (" + pgErr.Hint + ")"
		}
	}
	return text
}

func (r *detailedError) Unwrap() error { return r.error }
