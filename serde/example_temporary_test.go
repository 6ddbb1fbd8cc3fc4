package serde_test

import (
	"errors"
	"fmt"

	"github.com/weirstream/weir/serde"
)

// Registered reads values whose schemas are in a registry.
type Registered struct {
	serde.Serde[string]
	schema func(id byte) (prefix string, err error)
}

func (r Registered) Decode(src []byte) (string, error) {
	if len(src) == 0 {
		return "", errors.New("no schema id") // the value is bad: the error policy applies
	}
	prefix, err := r.schema(src[0])
	if err != nil {
		return "", serde.Temporary(fmt.Errorf("schema %d: %w", src[0], err)) // the value is valid, so the app retries
	}
	return prefix + string(src[1:]), nil
}

func ExampleTemporary() {
	unavailable := true
	values := Registered{serde.String, func(byte) (string, error) {
		if unavailable {
			return "", errors.New("the registry is unavailable")
		}
		return "order ", nil
	}}
	_, err := values.Decode([]byte("\x0142"))
	var temporary *serde.TemporaryError
	fmt.Println(errors.As(err, &temporary), err)

	unavailable = false
	fmt.Println(values.Decode([]byte("\x0142")))
	// Output:
	// true schema 1: the registry is unavailable
	// order 42 <nil>
}
