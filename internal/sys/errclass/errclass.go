// Package errclass marks errors with what a host should do about them. An error is marked where it arises, because its type does not
// tell: a network error can come from a broker, or from a user function.
package errclass

import "errors"

// The classes. Package stream exports and documents them.
var (
	ErrRefused  = errors.New("this release cannot run with these settings and this state")
	ErrTryAgain = errors.New("another attempt may succeed")
)

// Refused returns an error with the text of err that also matches ErrRefused. It returns nil for nil.
func Refused(err error) error { return Mark(err, ErrRefused) }

// TryAgain returns an error with the text of err that also matches ErrTryAgain. It returns nil for nil.
func TryAgain(err error) error { return Mark(err, ErrTryAgain) }

// Mark returns an error with the text of err that also matches any sentinel error. It returns nil for nil.
func Mark(err, class error) error {
	if err == nil {
		return nil
	}
	if list, joined := err.(interface{ Unwrap() []error }); joined {
		return &markedList{marked{err, class}, list.Unwrap()}
	}
	return &marked{err, class}
}

type marked struct{ cause, class error }

func (e *marked) Error() string        { return e.cause.Error() }
func (e *marked) Unwrap() error        { return e.cause }
func (e *marked) Is(target error) bool { return target == e.class }

// markedList keeps the result of errors.Join a list, for callers that print its errors one by one.
type markedList struct {
	marked
	list []error
}

func (e *markedList) Unwrap() []error { return e.list }
