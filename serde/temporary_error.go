package serde

// TemporaryError wraps a transient serde error; see [Temporary].
type TemporaryError struct{ Err error }

func (e *TemporaryError) Error() string { return e.Err.Error() }
func (e *TemporaryError) Unwrap() error { return e.Err }

// Temporary marks err as transient: the value is valid, but a dependency such as a schema registry is unavailable. The
// app backs off and retries indefinitely, regardless of its error policy. Meanwhile it logs the error and reports that
// it is not ready. Temporary(nil) returns nil.
func Temporary(err error) error {
	if err == nil {
		return nil
	}
	return &TemporaryError{err}
}
