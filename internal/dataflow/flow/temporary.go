package flow

import (
	"errors"

	"github.com/weirstream/weir/serde"
)

// Passes reports whether an error is that of a serde, or of a service that a user's function calls, which will work again: no
// policy applies to it, since nothing is wrong with the record.
func Passes(err error) bool {
	var temporary *serde.TemporaryError
	return errors.As(err, &temporary)
}
