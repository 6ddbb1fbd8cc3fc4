package repartition

import (
	"encoding/binary"
	"fmt"

	"github.com/weirstream/weir/internal/data/eventtime"
	"github.com/weirstream/weir/internal/data/varint"
)

// Progress is one writer's entry in a progress record.
type Progress struct {
	eventtime.Progress
	// Order is the lowest order time that the writer expects to send, or eventtime.Infinite if readers should not wait for it.
	Order int64
	// CaughtUp means that the writer has no backlog, so that its watermark may not move for any length of time.
	CaughtUp bool
	// Final is the highest finite watermark that the writer can have had. It is set only if Watermark is infinite.
	Final int64
}

// Unordered returns the progress of a writer for which no record waits.
func Unordered(p eventtime.Progress) Progress {
	unordered := Progress{Progress: p, Order: eventtime.Infinite, CaughtUp: true}
	if p.Watermark == eventtime.Infinite {
		unordered.Final = eventtime.None
	}
	return unordered
}

// An Occasion is the reason for a ProgressRecord.
type Occasion byte

// The occasions. Their values are stored.
const (
	Changed  Occasion = iota
	Repeated          // the worker's last record said the same
	Request           // a reader asks all writers to report; the record lists none
)

// A ProgressRecord is the content of a watermark record. Its value is
//
//	version    byte
//	occasion   byte; a Request ends here
//	tasks      uvarint, the number of writers of the topic
//	groups     uvarint
//
// and then, for each group of writers that report the same,
//
//	flags      byte
//	watermark  varint
//	final      varint; only if the watermark is infinite
//	order time varint, minus the watermark; absent with flagNoOrder
//	first      uvarint, the lowest writer
//	others     a length and a bitmap, whose lowest bit is writer first+1
type ProgressRecord struct {
	Occasion Occasion
	Writers  []Progress
}

const (
	flagIdle = 1 << iota
	flagCaughtUp
	flagNoOrder
	knownFlags = 1<<iota - 1
)

type group struct {
	first  Progress
	others []byte
}

// Append encodes the record. Unless it is a Request, it must have writers, sorted by task.
func (r ProgressRecord) Append(dst []byte) []byte {
	dst = append(dst, Format, byte(r.Occasion))
	if r.Occasion == Request {
		return dst
	}
	groups := groupEqual(r.Writers)
	dst = binary.AppendUvarint(dst, uint64(r.Writers[0].Tasks))
	dst = binary.AppendUvarint(dst, uint64(len(groups)))
	for _, g := range groups {
		dst = g.append(dst)
	}
	return dst
}

func groupEqual(entries []Progress) (groups []*group) {
	byReport := map[Progress]*group{}
	for _, p := range entries {
		report := p
		report.Task = 0
		g := byReport[report]
		if g == nil {
			byReport[report] = &group{first: p}
			groups = append(groups, byReport[report])
			continue
		}
		bit := int(p.Task - g.first.Task - 1)
		g.others = append(g.others, make([]byte, bit/8+1-len(g.others))...)
		g.others[bit/8] |= 1 << (bit % 8)
	}
	return groups
}

func (p Progress) flags() (flags byte) {
	if p.Idle {
		flags |= flagIdle
	}
	if p.CaughtUp {
		flags |= flagCaughtUp
	}
	if p.Order == eventtime.Infinite {
		flags |= flagNoOrder
	}
	return flags
}

func (g *group) append(dst []byte) []byte {
	p, flags := g.first, g.first.flags()
	dst = binary.AppendVarint(append(dst, flags), p.Watermark)
	if p.Watermark == eventtime.Infinite {
		dst = binary.AppendVarint(dst, p.Final)
	}
	if flags&flagNoOrder == 0 {
		dst = binary.AppendVarint(dst, p.Order-p.Watermark)
	}
	dst = binary.AppendUvarint(dst, uint64(p.Task))
	return append(binary.AppendUvarint(dst, uint64(len(g.others))), g.others...)
}

// ParseProgress decodes the value of a watermark record. The result uses the memory of buffer, which may be nil.
func ParseProgress(value []byte, buffer []Progress) (r ProgressRecord, err error) {
	r.Writers = buffer[:0]
	d := varint.Reader{Rest: value}
	switch version := d.Byte(); {
	case version == firstFormat:
		r.Writers = readFirstFormat(&d, r.Writers)
	case version == Format:
		r.read(&d)
	case d.Err == nil:
		return ProgressRecord{}, fmt.Errorf("watermark record has version %d, which this program cannot read; a newer version of Weir wrote "+
			"to this topic, so run the job with the newer version", version)
	}
	if d.Finish() != nil {
		return ProgressRecord{}, fmt.Errorf("the progress record is corrupt, or a newer version of Weir wrote it: %.40x; "+
			"if Weir was downgraded, run the newer version again; otherwise check that only this application writes to the topic", value)
	}
	return r, nil
}

// read decodes all that follows the version.
func (r *ProgressRecord) read(d *varint.Reader) {
	if r.Occasion = Occasion(d.Byte()); r.Occasion != Request {
		tasks := d.Uvarint()
		d.Require(tasks <= maxWriters && r.Occasion < Request)
		for groups := d.Uvarint(); groups > 0 && d.Err == nil; groups-- {
			r.Writers = readGroup(d, tasks, r.Writers)
		}
	}
}

// readGroup appends the entries of one group.
func readGroup(d *varint.Reader, tasks uint64, entries []Progress) []Progress {
	flags := d.Byte()
	p := Progress{Order: eventtime.Infinite, CaughtUp: flags&flagCaughtUp != 0}
	p.Tasks, p.Idle, p.Watermark = int32(tasks), flags&flagIdle != 0, d.Varint()
	if p.Watermark == eventtime.Infinite {
		p.Final = d.Varint()
	}
	if flags&flagNoOrder == 0 {
		p.Order = p.Watermark + d.Varint()
	}
	first, others := d.Uvarint(), d.Bytes()
	for bit := -1; bit < 8*len(others) && d.Err == nil; bit++ {
		if bit >= 0 && others[bit/8]&(1<<(bit%8)) == 0 {
			continue
		}
		task := first + uint64(bit+1)
		d.Require(flags <= knownFlags && task < tasks && uint64(len(entries)) < tasks)
		p.Task = int32(task)
		entries = append(entries, p)
	}
	return entries
}
