package format

import (
	"errors"
	"net/http"
	"reflect"
	"strings"

	"github.com/twmb/franz-go/pkg/sr"
)

// A registryError has the message for a SQL file. It keeps its cause, which tells the engine whether to wait.
type registryError struct {
	text  string
	cause error
}

func (e registryError) Error() string { return e.text }
func (e registryError) Unwrap() error { return e.cause }

// explain rewrites an error of package registry, which speaks of Go types, and does not know where its credentials come from.
func (s *subject[T]) explain(err error) error {
	if err == nil {
		return nil
	}
	goType := reflect.TypeFor[T]().String()
	text := strings.NewReplacer(" as "+goType, "", ", "+goType, "").Replace(err.Error())
	if conflict, _, ok := strings.Cut(text, "; make the type compatible"); ok {
		text = conflict + "; cast the column to its former type, rename it, or give the view a new topic"
	}
	response, ok := errors.AsType[*sr.ResponseError](err)
	if ok && (response.StatusCode == http.StatusUnauthorized || response.StatusCode == http.StatusForbidden) {
		text += "; check the credentials in " + RegistryVariable + ", and their permissions"
	}
	return registryError{text, err}
}
