// Package errclass marks errors with what a host should do about them. An error is marked where it arises, because its type does not
// tell: a network error can come from a broker, or from a user function.
package errclass

import (
	"errors"
	"reflect"
)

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

// Split returns the errors that errors.Join has combined into err, at any depth, or else err itself. It returns nothing for nil.
func Split(err error) (errs []error) {
	if err == nil {
		return nil
	}
	if m, ok := err.(*markedList); ok {
		return Split(m.cause)
	}
	if reflect.TypeOf(err) != joinType { // fmt.Errorf with several %w has a list too, but adds text of its own
		return []error{err}
	}
	for _, one := range err.(interface{ Unwrap() []error }).Unwrap() {
		errs = append(errs, Split(one)...)
	}
	return errs
}

var joinType = reflect.TypeOf(errors.Join(ErrRefused, ErrTryAgain))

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
