package settings

import (
	"bytes"
	"fmt"
	"io"
	"os"
	"sync"
)

// maxSecretBytes limits the size of a token or credentials file, and the output of a credentials command.
const maxSecretBytes = 1 << 20

// readSecret returns the content of a file without surrounding white space. An empty file is an error.
func readSecret(file string) ([]byte, error) {
	f, err := os.Open(file)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	text, err := io.ReadAll(io.LimitReader(f, maxSecretBytes+1))
	switch {
	case err != nil:
		return nil, err
	case len(text) > maxSecretBytes:
		return nil, fmt.Errorf("%s is larger than %d bytes", file, maxSecretBytes)
	}
	if text = bytes.TrimSpace(text); len(text) == 0 {
		return nil, fmt.Errorf("%s is empty", file)
	}
	return text, nil
}

// tokenFile holds an OAuth token that another program renews. It is reread for each authentication.
type tokenFile struct {
	file string

	mu   sync.Mutex
	last string // last successfully read; guarded by mu
}

// get returns the token in the file, or the last one read if the file is missing or empty, as it may be during
// rotation.
func (f *tokenFile) get() (string, error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	text, err := readSecret(f.file)
	if err == nil {
		f.last = string(text)
	} else if f.last == "" {
		return "", err
	}
	return f.last, nil
}
