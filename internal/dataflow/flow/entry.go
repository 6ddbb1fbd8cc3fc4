package flow

import (
	"encoding/binary"
	"errors"
	"fmt"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/window"
)

// EntryHeader is the key of the first header of each record in a database's log. Its value is what the record is beside key,
// value and headers: flags, the event time, the window if it has one, and the place that it was read from if it was.
const EntryHeader = "e"

const (
	entryWindow = 1 << iota
	entryOrigin
	entryFlags = entryWindow | entryOrigin
)

// AppendEntry appends the value of the EntryHeader of the record at hand.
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
		dst = binary.AppendVarint(dst, c.Window.StartMs()-c.Time) // it may wrap, and unwraps when it is read
		dst = binary.AppendVarint(dst, c.Window.EndMs()-c.Time)
	}
	if r := c.Source; r != nil {
		dst = binary.AppendUvarint(binary.AppendUvarint(dst, uint64(r.Partition)), uint64(r.Offset))
		dst = append(dst, r.Topic...)
	}
	return dst
}

// ReadEntry makes the record of a database's log the one at hand, as it was when it was written.
func (c *Context) ReadEntry(rec *kgo.Record) error {
	if len(rec.Headers) == 0 || rec.Headers[0].Key != EntryHeader {
		return errors.New("the record was not written by this application")
	}
	r := Reader{Rest: rec.Headers[0].Value}
	flags := r.Byte()
	if flags&^entryFlags != 0 {
		return errors.New("the record was written by a newer version of Weir: run that version")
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
	if r.Short || len(r.Rest) > 0 {
		return fmt.Errorf("its header %s is damaged: %x", EntryHeader, rec.Headers[0].Value)
	}
	c.Headers, c.NullKey, c.Deleted = rec.Headers[1:], rec.Key == nil, rec.Value == nil
	return nil
}
