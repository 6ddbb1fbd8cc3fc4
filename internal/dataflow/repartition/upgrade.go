package repartition

import (
	"github.com/weirstream/weir/internal/data/eventtime"
	"github.com/weirstream/weir/internal/data/varint"
)

// Versions up to c6150998 write repartition format 1, and so do 4587dafa and 610407de on request. Its data records are those of an
// unordered topic. Its watermark records are
//
//	version    byte
//	entries    uvarint
//
// and then, for each writer,
//
//	writer     uvarint
//	tasks      uvarint, the number of writers of the topic
//	flags      byte
//	watermark  varint; absent with firstFlagNone
const (
	firstFormat = 1

	firstFlagIdle = 1 << 0
	firstFlagNone = 1 << 1
)

// readFirstFormat appends the entries that follow the version.
func readFirstFormat(d *varint.Reader, entries []Progress) []Progress {
	for n := d.Uvarint(); n > 0 && d.Err == nil; n-- {
		task, tasks, flags := d.Uvarint(), d.Uvarint(), d.Byte()
		p := eventtime.Progress{Task: int32(task), Tasks: int32(tasks), Watermark: eventtime.None, Idle: flags&firstFlagIdle != 0}
		if flags&firstFlagNone == 0 {
			p.Watermark = d.Varint()
		}
		d.Require(flags <= firstFlagIdle|firstFlagNone && tasks <= maxWriters && task < tasks)
		entries = append(entries, Unordered(p))
	}
	return entries
}
