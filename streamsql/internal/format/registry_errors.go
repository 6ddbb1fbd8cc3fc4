package format

import (
	"errors"
	"net/http"

	"github.com/twmb/franz-go/pkg/sr"

	"github.com/weirstream/weir/internal/data/avrohooks"
)

// A registryError has the message for a SQL file. It keeps its cause, which tells the engine whether to wait.
type registryError struct {
	text  string
	cause error
}

func (e registryError) Error() string { return e.text }
func (e registryError) Unwrap() error { return e.cause }

// explainRegistryError gives its SQL message to an error of package registry, which does not know where its credentials come from.
func explainRegistryError(err error) error {
	if err == nil {
		return nil
	}
	text := avrohooks.SQLText(err)
	response, ok := errors.AsType[*sr.ResponseError](err)
	if ok && (response.StatusCode == http.StatusUnauthorized || response.StatusCode == http.StatusForbidden) {
		text += "; check the credentials in " + RegistryVariable + ", and their permissions"
	}
	return registryError{text, err}
}
