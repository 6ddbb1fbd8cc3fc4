package cli

import (
	"io"
	"os"
	"sync"

	"golang.org/x/term"
)

// A Writer is an io.Writer that is safe for concurrent use.
type Writer struct {
	mu sync.Mutex
	w  io.Writer
}

// NewWriter makes a Writer that writes to w.
func NewWriter(w io.Writer) *Writer { return &Writer{w: w} }

// Write implements io.Writer.
func (w *Writer) Write(b []byte) (int, error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.w.Write(b)
}

// Redirect replaces the underlying writer and returns the previous one.
func (w *Writer) Redirect(to io.Writer) io.Writer {
	w.mu.Lock()
	defer w.mu.Unlock()
	from := w.w
	w.w = to
	return from
}

// IsTerminal reports whether the underlying writer is a terminal.
func (w *Writer) IsTerminal() bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	f, ok := w.w.(*os.File)
	return ok && term.IsTerminal(int(f.Fd()))
}
