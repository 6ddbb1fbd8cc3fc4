package flow

import (
	"encoding/binary"
	"errors"
	"fmt"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/internal/data/varint"
	"github.com/weirstream/weir/window"
)

// EntryHeader is the first header of each record in a database sink's changelog. Its value holds flags, the event time
// and, if present, the window and the source position.
const EntryHeader = "e"

const (
	entryWindow = 1 << iota
	entryOrigin
	entryFlags = entryWindow | entryOrigin
)

// AppendEntry appends the current record's EntryHeader value to dst.
func (c *Context) AppendEntry(dst []byte) []byte {
	var flags byte
	if !c.Window.IsZero() {
		flags |= entryWindow
	}
	if c.Source != nil {
		flags |= entryOrigin
	}
	dst = binary.AppendVarint(append(dst, flags), c.Time)
	if flags&entryWindow != 0 {
		dst = binary.AppendVarint(dst, c.Window.StartMs()-c.Time) // any overflow cancels out on decoding
		dst = binary.AppendVarint(dst, c.Window.EndMs()-c.Time)
	}
	if r := c.Source; r != nil {
		dst = binary.AppendUvarint(binary.AppendUvarint(dst, uint64(r.Partition)), uint64(r.Offset))
		dst = append(dst, r.Topic...)
	}
	return dst
}

// ReadEntry restores the Context from a record of a database sink's changelog.
func (c *Context) ReadEntry(rec *kgo.Record) error {
	if len(rec.Headers) == 0 || rec.Headers[0].Key != EntryHeader {
		return errors.New("a record in the database sink's changelog lacks Weir's record header: the record was not written by " +
			"this application; stop the other producer, because only this application may write to that topic")
	}
	r := varint.Reader{Rest: rec.Headers[0].Value}
	flags := r.Byte()
	if flags&^entryFlags != 0 {
		return errors.New("the record was written by a newer version of Weir; upgrade Weir to read it")
	}
	c.Time, c.Window, c.Source = r.Varint(), window.Span{}, nil
	if flags&entryWindow != 0 {
		start := c.Time + r.Varint()
		c.Window = window.Millis(start, c.Time+r.Varint())
	}
	if flags&entryOrigin != 0 {
		partition, offset := int32(r.Uvarint()), int64(r.Uvarint())
		c.Source = &kgo.Record{Topic: string(r.Rest), Partition: partition, Offset: offset}
		r.Rest = nil
	}
	if r.Finish() != nil {
		return fmt.Errorf("corrupt record header %s: %x", EntryHeader, rec.Headers[0].Value)
	}
	c.Headers, c.NullKey, c.Deleted = rec.Headers[1:], rec.Key == nil, rec.Value == nil
	return nil
}
