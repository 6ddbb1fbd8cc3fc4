package assignor

import (
	"encoding/binary"
	"errors"
	"fmt"
	"math"
)

// Member metadata and assignments start with wireMagic and a version; an unknown version is an error. They end with
// tagged sections: a count, then the tag, length and body of each, in ascending tag order. Readers skip unknown tags,
// so fields can be added compatibly.
//
// Numbers are minimal unsigned varints, strings are length-prefixed, and tasks are sorted. Parsers accept only this
// canonical form.
const (
	wireMagic   = 'W'
	wireVersion = 1
)

var errWire = errors.New("malformed")

// encodeHeader starts a message.
func encodeHeader() []byte { return []byte{wireMagic, wireVersion} }

func appendNumber(b []byte, n int64) []byte { return binary.AppendUvarint(b, uint64(n)) }

func appendString(b []byte, s string) []byte { return append(appendNumber(b, int64(len(s))), s...) }

func appendTask(b []byte, t Task) []byte {
	return appendNumber(appendNumber(b, int64(t.Sub)), int64(t.Partition))
}

// appendTasks writes sorted tasks.
func appendTasks(b []byte, tasks []Task) []byte {
	b = appendNumber(b, int64(len(tasks)))
	for _, t := range tasks {
		b = appendTask(b, t)
	}
	return b
}

// wireReader parses a message. After the first error all reads return zero, and finish returns the error.
type wireReader struct {
	rest []byte
	err  error
}

// newWireReader checks a message's header.
func newWireReader(b []byte) *wireReader {
	r := &wireReader{rest: b}
	if len(b) < 2 || b[0] != wireMagic {
		r.fail("missing Weir header")
	} else if b[1] != wireVersion {
		r.fail(fmt.Sprintf("unsupported version %d, expected %d", b[1], wireVersion))
	} else {
		r.rest = b[2:]
	}
	return r
}

func (r *wireReader) fail(why string) {
	if r.err == nil {
		r.err = fmt.Errorf("%w: %s", errWire, why)
	}
	r.rest = nil
}

// number reads a number between 0 and limit.
func (r *wireReader) number(limit int64) int64 {
	if r.err != nil {
		return 0
	}
	n, size := binary.Uvarint(r.rest)
	if size <= 0 || (size > 1 && r.rest[size-1] == 0) || n > uint64(limit) {
		r.fail("number is truncated, not canonical or out of range")
		return 0
	}
	r.rest = r.rest[size:]
	return int64(n)
}

// length reads how many items follow, each of at least size bytes.
func (r *wireReader) length(size int) int {
	n := int(r.number(math.MaxInt32))
	if n > len(r.rest)/size {
		r.fail("message is truncated")
		return 0
	}
	return n
}

func (r *wireReader) text() string {
	n := r.length(1)
	s := string(r.rest[:n])
	r.rest = r.rest[n:]
	return s
}

func (r *wireReader) flag() bool { return r.number(1) == 1 }

// task reads a task, which must sort after before.
func (r *wireReader) task(before Task) Task {
	t := Task{int32(r.number(math.MaxInt32)), int32(r.number(math.MaxInt32))}
	if r.err == nil && compareTasks(t, before) <= 0 {
		r.fail("tasks are not sorted")
	}
	return t
}

func (r *wireReader) tasks() []Task {
	var tasks []Task
	last := Task{-1, -1}
	for range r.length(2) {
		last = r.task(last)
		tasks = append(tasks, last)
	}
	return tasks
}

// section is an optional tagged field. Versions that do not know the tag skip it.
type section struct {
	tag  int64
	body []byte
}

// appendSections writes sections, which are sorted by their tags.
func appendSections(b []byte, sections ...section) []byte {
	b = appendNumber(b, int64(len(sections)))
	for _, s := range sections {
		b = appendString(appendNumber(b, s.tag), string(s.body))
	}
	return b
}

// sections reads the sections, by their tags.
func (r *wireReader) sections() map[int64]string {
	last, found := int64(-1), map[int64]string{}
	for range r.length(2) {
		tag := r.number(math.MaxInt32)
		if tag <= last {
			r.fail("sections are not sorted")
		}
		last = tag
		found[tag] = r.text()
	}
	return found
}

// within parses the body of a section. It ignores trailing bytes, which newer versions may add.
func (r *wireReader) within(body string, read func(*wireReader)) {
	inner := &wireReader{rest: []byte(body)}
	if read(inner); inner.err != nil && r.err == nil {
		r.err = inner.err
	}
}

// finish returns the first parse error, or an error if bytes remain.
func (r *wireReader) finish() error {
	if r.err == nil && len(r.rest) > 0 {
		r.fail("unexpected trailing bytes")
	}
	return r.err
}
