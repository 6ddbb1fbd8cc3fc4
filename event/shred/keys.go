package shred

import (
	"bytes"
	"context"
	"crypto/rand"
	"errors"
	"sync"
	"uuid"

	"github.com/weirstream/weir/stream"
)

// KeySize is the length of a key, in bytes.
const KeySize = 32

var (
	// ErrErased means that the subject's key has been erased.
	ErrErased = errors.New("the subject has been erased")
	// ErrUnknownKey means that the key store has never had the key.
	ErrUnknownKey = errors.New("the key is unknown; the value may belong to another key store, or the store was restored from a backup")
)

// Keys stores one key per subject. A subject is a non-empty ID of the person whom the data is about. Implementations must be safe for
// concurrent use, and return a [stream.Temporary] error while their storage is unavailable.
type Keys interface {
	// For returns the subject's key of [KeySize] bytes and the key's ID. It creates the key, durably, if the subject has none. It
	// returns [ErrErased] for an erased subject, so that replayed or late input cannot bring the data back.
	For(ctx context.Context, subject string) (id string, key []byte, err error)
	// Get returns the key with an ID, or else [ErrErased] or [ErrUnknownKey].
	Get(ctx context.Context, id string) ([]byte, error)
	// Erase destroys the subject's key and leaves a marker, even if there is no key yet. It is idempotent, and cannot be undone.
	Erase(ctx context.Context, subject string) error
}

// MemoryKeys is a [Keys] for tests, which keeps all keys in memory until the process exits. The zero value is ready to use.
type MemoryKeys struct {
	mu   sync.Mutex
	ids  map[string]string // by subject
	keys map[string][]byte // by ID; nil if erased
}

var errNoSubject = stream.Permanent(errors.New("the subject is empty"))

// idOf returns the ID of the subject's key, which it creates if necessary. The caller holds m.mu.
func (m *MemoryKeys) idOf(subject string) string {
	if m.ids == nil {
		m.ids, m.keys = map[string]string{}, map[string][]byte{}
	}
	id, ok := m.ids[subject]
	if !ok {
		id = uuid.New().String()
		m.ids[subject], m.keys[id] = id, make([]byte, KeySize)
		_, _ = rand.Read(m.keys[id]) // it never fails
	}
	return id
}

// For implements [Keys].
func (m *MemoryKeys) For(_ context.Context, subject string) (id string, key []byte, err error) {
	if subject == "" {
		return "", nil, errNoSubject
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	if id = m.idOf(subject); m.keys[id] == nil {
		return "", nil, ErrErased
	}
	return id, bytes.Clone(m.keys[id]), nil
}

// Get implements [Keys].
func (m *MemoryKeys) Get(_ context.Context, id string) ([]byte, error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	key, ok := m.keys[id]
	switch {
	case !ok:
		return nil, ErrUnknownKey
	case key == nil:
		return nil, ErrErased
	}
	return bytes.Clone(key), nil
}

// Erase implements [Keys].
func (m *MemoryKeys) Erase(_ context.Context, subject string) error {
	if subject == "" {
		return errNoSubject
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	id := m.idOf(subject)
	m.keys[id] = nil
	return nil
}
