package serde

// TemporaryError wraps an encoding or decoding error that a retry may resolve, such as a schema registry outage. The
// app retries the record instead of applying its error policy. Create one with [Temporary].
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
