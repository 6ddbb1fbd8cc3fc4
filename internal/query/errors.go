package query

import "errors"

// What may come of a question besides an answer. They are wrapped in what says more: ask with errors.Is.
var (
	// ErrElsewhere says that the instance does not hold the partition: ask another.
	ErrElsewhere = errors.New("another instance holds this part of the store")
	// ErrNotReady says that the partition is being restored, or moves: ask again in a moment.
	ErrNotReady = errors.New("the store is being opened")
	// ErrUnknownStore says that the topology has no such store.
	ErrUnknownStore = errors.New("no such store")
	// ErrRefused says that the store cannot answer such a question, now or later. The error that wraps it says what can.
	ErrRefused = errors.New("the store cannot answer this")
	// ErrNoEndpoint means that the instance that holds the partition does not serve queries.
	ErrNoEndpoint = errors.New("answers no questions: set Config.Queries (-queries, WEIR_QUERIES) of all instances")
	// ErrStopped means that the app no longer runs.
	ErrStopped = errors.New("the app has stopped")
)

// Classify returns an error with the text of err that also matches class in errors.Is.
func Classify(err, class error) error { return &classifiedError{err, class} }

type classifiedError struct{ err, class error }

func (e *classifiedError) Error() string   { return e.err.Error() }
func (e *classifiedError) Unwrap() []error { return []error{e.err, e.class} }
