package get

import (
	"encoding/json"
	"net/url"
	"strings"
	"unicode"

	"github.com/weirstream/weir/internal/query/jsonview"
)

// escapedKey starts a percent-encoded key.
const escapedKey = "weir:text:"

// PrintedKey returns a listed key in a form that can be copied from the terminal and passed to get.
func PrintedKey(key json.RawMessage) string {
	text, printed := jsonview.Text(key), formatJSON(key)
	isCopyable := printed == text && text == strings.TrimSpace(text) && !strings.ContainsFunc(text, unicode.IsControl)
	if text == "" || isCopyable && !strings.HasPrefix(text, escapedKey) {
		return printed
	}
	return escapedKey + url.QueryEscape(text)
}

// KeyParameter returns the key that a KEY argument stands for. It is the inverse of PrintedKey.
func KeyParameter(argument string) string {
	if escaped, ok := strings.CutPrefix(argument, escapedKey); ok {
		if text, err := url.QueryUnescape(escaped); err == nil {
			return text
		}
	}
	return argument
}
