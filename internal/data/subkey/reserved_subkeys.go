// Package subkey builds the keys of auxiliary rows, which hold what would make a key's own row grow without limit.
//
// Record keys are arbitrary bytes, so a store has no unused key space. A subkey is therefore the record's key, a reserved
// random marker, and an ID. Operators that use subkeys reject record keys that contain the marker.
package subkey

import (
	"bytes"
	"encoding/binary"
	"errors"
	"strings"
)

const marker = "\xff\x9c\x4e\xd1\x07\xb3\x62\xf8\x1a\xe5\x8d\x30\xc7\x5b\xa9\xfe"

// ErrReserved is the error for a record key that looks like a subkey.
var ErrReserved = errors.New("the key contains a 16-byte sequence that Weir reserves for its own rows; filter out or rekey the record")

// New returns the subkey with the given name and index. It sorts after key.
func New(key, name string, index uint32) []byte {
	return binary.BigEndian.AppendUint32([]byte(key+marker+name), index)
}

// Is reports whether key is a subkey.
func Is(key string) bool { return strings.Contains(key, marker) }

// IsReserved reports whether a record's key could be mistaken for a subkey.
func IsReserved(key []byte) bool {
	return len(key) >= len(marker) && bytes.Contains(key, []byte(marker))
}

// Parent returns the key that a subkey belongs to, or key itself if it is not a subkey.
func Parent(key string) string {
	parent, _, _ := strings.Cut(key, marker)
	return parent
}
