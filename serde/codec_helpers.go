package serde

import (
	"fmt"
	"reflect"
)

// appender is an io.Writer that appends to a byte slice.
type appender struct{ buf []byte }

func (a *appender) Write(p []byte) (int, error) {
	a.buf = append(a.buf, p...)
	return len(p), nil
}

func (a *appender) WriteByte(c byte) error {
	a.buf = append(a.buf, c)
	return nil
}

// decodeError wraps a decoding failure with the format, input size and target type.
func decodeError(format string, t reflect.Type, size int, err error) error {
	return fmt.Errorf("serde: cannot decode %s of %d bytes as %v: %w", format, size, t, err)
}

// recoverDecode, when deferred, converts a panic in a custom decoding method to an error, so that bad input cannot
// crash the program.
func recoverDecode(err *error, format string, t reflect.Type, size int) {
	if r := recover(); r != nil {
		*err = decodeError(format, t, size, fmt.Errorf("panic: %v", r))
	}
}
