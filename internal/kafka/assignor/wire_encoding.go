package assignor

import (
	"encoding/binary"
	"fmt"
	"math"

	"github.com/weirstream/weir/internal/data/varint"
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

// wireReader parses a message.
type wireReader struct{ varint.Reader }

// newWireReader checks a message's header.
func newWireReader(b []byte) *wireReader {
	r := &wireReader{Rest: b}
	if len(b) < 2 || b[0] != wireMagic {
		r.fail("missing Weir header")
	} else if b[1] != wireVersion {
		r.fail(fmt.Sprintf("unsupported version %d, expected %d", b[1], wireVersion))
	} else {
		r.Rest = b[2:]
	}
	return r
}

func (r *wireReader) fail(why string) { r.Fail(fmt.Errorf("%w: %s", varint.ErrMalformed, why)) }

// number reads a number between 0 and limit.
func (r *wireReader) number(limit int64) int64 {
	n := r.MinimalUvarint()
	if n > uint64(limit) {
		r.fail("number is out of range")
		return 0
	}
	return int64(n)
}

// length reads how many items follow, each of at least size bytes.
func (r *wireReader) length(size int) int {
	n := int(r.number(math.MaxInt32))
	if n > len(r.Rest)/size {
		r.fail("message is truncated")
		return 0
	}
	return n
}

func (r *wireReader) text() string { return string(r.Take(r.MinimalUvarint())) }

func (r *wireReader) flag() bool { return r.number(1) == 1 }

// task reads a task, which must sort after before.
func (r *wireReader) task(before Task) Task {
	t := Task{int32(r.number(math.MaxInt32)), int32(r.number(math.MaxInt32))}
	if r.Err == nil && compareTasks(t, before) <= 0 {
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
	inner := &wireReader{Rest: []byte(body)}
	if read(inner); inner.Err != nil {
		r.Fail(inner.Err)
	}
}
