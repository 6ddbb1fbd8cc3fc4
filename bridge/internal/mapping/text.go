package mapping

import (
	"encoding/base64"
	"strings"
	"unicode"
	"unicode/utf8"
)

// base64Prefix marks a header value that [Text] has encoded.
const base64Prefix = "weir-base64:"

// Text returns a header value in a form that survives a text protocol, and that is never empty. Printable UTF-8 without
// surrounding spaces is unchanged. Any other value is encoded in Base64, with a prefix. [Bytes] reverses it.
func Text(value []byte) string {
	if s := string(value); isPlainText(s) {
		return s
	}
	return Base64(value)
}

// Base64 returns the encoded form of [Text], whatever the value is.
func Base64(value []byte) string { return base64Prefix + base64.StdEncoding.EncodeToString(value) }

// Bytes returns the header value that [Text] encoded as s. Any other text is returned as it is.
func Bytes(s string) []byte {
	if encoded, ok := strings.CutPrefix(s, base64Prefix); ok {
		if value, err := base64.StdEncoding.DecodeString(encoded); err == nil {
			return value
		}
	}
	return []byte(s)
}

func isPlainText(s string) bool {
	if s == "" || s[0] == ' ' || s[len(s)-1] == ' ' || strings.HasPrefix(s, base64Prefix) {
		return false
	}
	for _, r := range s {
		if (r < ' ' || r > '~') && (r == utf8.RuneError || !unicode.IsPrint(r)) {
			return false
		}
	}
	return true
}
