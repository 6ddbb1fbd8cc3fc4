package monitor

import (
	"encoding/json"
	"io"
)

// writeJSON does not escape HTML, so that keys and values appear as they are.
func writeJSON(w io.Writer, v any) error {
	e := json.NewEncoder(w)
	e.SetIndent("", "  ")
	e.SetEscapeHTML(false)
	return e.Encode(v)
}
