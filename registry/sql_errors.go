package registry

import (
	"fmt"
	"reflect"

	"github.com/weirstream/weir/internal/data/avrohooks"
)

// typeError wraps the failure of an action. For Go, the message names the type after the action and a connecting word or comma.
func typeError(action, connector string, t reflect.Type, cause error) error {
	return &avrohooks.Error{
		Err: fmt.Errorf("registry: %s%s %v: %w", action, connector, t, cause),
		SQL: fmt.Sprintf("registry: %s: %s", action, avrohooks.SQLText(cause)),
	}
}

func decodeError(size int, id any, t reflect.Type, cause error) error {
	return typeError(fmt.Sprintf("cannot decode %d bytes of schema %v", size, id), " as", t, cause)
}
