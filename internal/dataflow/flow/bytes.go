package flow

import (
	"bytes"
	"fmt"
	"unsafe"
)

// Keys and values are bytes, of which there may be none: the key "" is a key, and an empty value is no tombstone. In
// Kafka as in all that Weir hands on, nil says that there is no key or no value.

// Bytes is what a key or a value was encoded to. Serdes append to a buffer, and one that appends nothing to nil leaves
// nil, though there is a key or a value.
func Bytes(encoded []byte) []byte {
	if encoded == nil {
		return []byte{}
	}
	return encoded
}

// View returns the bytes of a key that is kept as a string. Nobody may change them.
func View(key string) []byte { return Bytes(unsafe.Slice(unsafe.StringData(key), len(key))) }

// Same reports whether two keys or values are the same, or there is neither.
func Same(a, b []byte) bool { return (a == nil) == (b == nil) && bytes.Equal(a, b) }

// Text is a key as messages show it, shortened: "none", without quotes, if there is none.
func Text(key []byte) string {
	const most = 64
	if key == nil {
		return "none"
	}
	if len(key) > most {
		return fmt.Sprintf("%q...", key[:most])
	}
	return fmt.Sprintf("%q", key)
}
