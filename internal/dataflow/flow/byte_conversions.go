package flow

import (
	"bytes"
	"fmt"
	"unsafe"
)

// As in Kafka, nil and empty byte slices differ: an empty key is not a null key, and an empty value is not a tombstone.

// Bytes returns encoded, replacing nil with an empty slice. A serde that appends nothing to a nil buffer returns nil,
// which would be mistaken for a null key or a tombstone.
func Bytes(encoded []byte) []byte {
	if encoded == nil {
		return []byte{}
	}
	return encoded
}

// View returns the bytes of key without copying. The caller must not modify them.
func View(key string) []byte { return Bytes(unsafe.Slice(unsafe.StringData(key), len(key))) }

// Same reports whether a and b are equal, treating nil and empty as different.
func Same(a, b []byte) bool { return (a == nil) == (b == nil) && bytes.Equal(a, b) }

// Text quotes and truncates a key for use in messages. A null key is shown as none.
func Text(key []byte) string {
	const maxLen = 64
	if key == nil {
		return "none"
	}
	if len(key) > maxLen {
		return fmt.Sprintf("%q...", key[:maxLen])
	}
	return fmt.Sprintf("%q", key)
}
