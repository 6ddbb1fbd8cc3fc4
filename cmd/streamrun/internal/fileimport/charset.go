package fileimport

import (
	"bufio"
	"bytes"
	"errors"
	"fmt"
	"io"

	"golang.org/x/text/encoding"
	"golang.org/x/text/encoding/htmlindex"
	"golang.org/x/text/encoding/unicode"
	"golang.org/x/text/transform"
	"golang.org/x/text/unicode/norm"

	"github.com/weirstream/weir/internal/data/remedy"
)

func decoderOf(name string) (encoding.Encoding, error) {
	e, err := htmlindex.Get(name)
	if err != nil {
		return nil, fmt.Errorf("unknown character encoding; supported encodings include utf-8, utf-16le, windows-1252, latin1, " +
			"shift_jis and gbk")
	}
	return e, nil
}

// toUTF8 converts r to NFC-normalized UTF-8. Invalid bytes cause an error that includes the line number.
func toUTF8(r io.Reader, as string) io.Reader {
	return transform.NewReader(toExactUTF8(r, as), normalizer{new(bool)})
}

// toExactUTF8 is toUTF8 without normalization. A byte order mark takes precedence over the named encoding.
func toExactUTF8(r io.Reader, as string) io.Reader {
	var decoder transform.Transformer = transform.Nop // the decoder of UTF-8 would replace invalid bytes silently
	if e, err := decoderOf(as); err == nil && e != unicode.UTF8 {
		decoder = e.NewDecoder()
	}
	// The check comes last, because BOMOverride passes everything after a UTF-8 mark through unchecked.
	return transform.NewReader(normalizeNewlines(transform.NewReader(r, unicode.BOMOverride(decoder))), new(textChecker))
}

// A normalizer converts text to NFC, and notes whether that changes it.
type normalizer struct{ changed *bool }

// Reset implements transform.Transformer.
func (normalizer) Reset() {}

// Transform implements transform.Transformer.
func (n normalizer) Transform(dst, src []byte, atEOF bool) (written, read int, err error) {
	written, read, err = norm.NFC.Transform(dst, src, atEOF)
	*n.changed = *n.changed || !bytes.Equal(dst[:written], src[:read])
	return written, read, err
}

// normalizeNewlines converts CR-only line endings to LF. The line readers handle CRLF themselves.
func normalizeNewlines(r io.Reader) io.Reader {
	in := bufio.NewReaderSize(r, 64<<10)
	head, _ := in.Peek(64 << 10)
	if bytes.IndexByte(head, '\r') < 0 || bytes.IndexByte(head, '\n') >= 0 {
		return in
	}
	return &crToLFReader{in}
}

type crToLFReader struct{ io.Reader }

func (r *crToLFReader) Read(b []byte) (int, error) {
	n, err := r.Reader.Read(b)
	for i, c := range b[:n] {
		if c == '\r' {
			b[i] = '\n'
		}
	}
	return n, err
}

// A textChecker copies valid UTF-8 without NUL characters, and reports anything else with its line. NUL is how UTF-16 and UTF-32 show
// when they are read in a narrower encoding: each ASCII character has zero bytes there, which are valid UTF-8.
type textChecker struct {
	transform.NopResetter
	newlines int
}

// Transform implements transform.Transformer. It withholds the text before an error, so that no parser rejects that text first.
func (c *textChecker) Transform(dst, src []byte, atEOF bool) (written, read int, err error) {
	lineAt := func(i int) int { return 1 + c.newlines + bytes.Count(src[:i], []byte("\n")) }
	if i := bytes.IndexByte(src, 0); i >= 0 {
		return 0, 0, &charsetError{lineAt(i), "found a NUL character, so the file is damaged, or is in UTF-16 or UTF-32" + remedy.List(
			"save the file as UTF-8 without NUL characters",
			"to load UTF-16 without a byte order mark into a topic, set ?encoding=utf-16le or ?encoding=utf-16be",
		)}
	}
	written, read, err = encoding.UTF8Validator.Transform(dst, src, atEOF)
	if errors.Is(err, encoding.ErrInvalidUTF8) {
		return 0, 0, &charsetError{lineAt(read), fmt.Sprintf("byte %#x is not valid UTF-8", src[read]) + remedy.List(
			"save the file as UTF-8",
			"to load a file without a byte order mark into a topic, set its encoding, for example ?encoding=windows-1252",
		)}
	}
	c.newlines = lineAt(read) - 1
	return written, read, err
}

// A charsetError means that a file is not in the encoding in which it is read.
type charsetError struct {
	line int
	text string
}

func (e *charsetError) Error() string { return fmt.Sprintf("line %d: %s", e.line, e.text) }
