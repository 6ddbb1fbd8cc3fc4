package avrohooks

import "errors"

// An Error of package registry speaks of Go types, and has another message for the author of a SQL file.
type Error struct {
	Err error
	SQL string
}

func (e *Error) Error() string { return e.Err.Error() }
func (e *Error) Unwrap() error { return e.Err }

// SQLText returns the message of an error for SQL.
func SQLText(err error) string {
	if e, ok := errors.AsType[*Error](err); ok {
		return e.SQL
	}
	return err.Error()
}
