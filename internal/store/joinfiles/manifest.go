package joinfiles

import (
	"encoding/binary"
	"fmt"
	"math"
	"slices"

	"github.com/weirstream/weir/internal/store/rowcodec"
)

// format is the version of a manifest and of the files that it lists.
const format = 1

// Manifest describes the flushed rows. The caller must save it, and then call Saved.
//
// It is a sequence of varints: a header, and counted lists of the segments, the outputs of unfinished merges, and the runs.
func (l *Log) Manifest() []byte {
	b := make([]byte, 0, 128) // enough for a few files
	put := func(values ...int64) {
		for _, v := range values {
			b = binary.AppendVarint(b, v)
		}
	}
	put(format, l.Tag, l.rows.end, l.tail.from, int64(l.tail.rows), int64(len(l.rows.list)))
	for _, s := range l.rows.list {
		put(s.start, s.end, s.times.lo, s.times.hi, s.file.number)
	}
	for _, runs := range [][]*run{l.index.outputs, l.index.runs} {
		put(int64(len(runs)))
		for _, r := range runs {
			put(int64(r.entries), r.times.lo, r.times.hi, int64(r.merged), int64(slices.Index(l.index.outputs, r.into)), r.file.number)
		}
	}
	return b
}

// Saved makes the files obsolete that the log no longer uses.
func (l *Log) Saved() {
	keep := map[*file]bool{l.clusters.file: true}
	for _, s := range l.rows.list {
		keep[s.file] = true
	}
	for _, r := range slices.Concat(l.index.outputs, l.index.runs) {
		keep[r.file] = true
	}
	l.owner.dir.retain(l.owner.name, keep)
}

func (l *Log) decodeManifest(b []byte) error {
	d := manifestDecoder{rowcodec.Decoder{Rest: b}, l.owner}
	if version := d.Varint(); version != format {
		return d.corrupt(fmt.Errorf("its manifest has format %d, want %d", version, format))
	}
	l.Tag, l.rows.end, l.tail.from, l.tail.rows = d.Varint(), d.Varint(), d.Varint(), int(d.Varint())
	d.Require(0 <= l.tail.rows && l.tail.rows <= l.owner.dir.sectionEntries())
	for n := d.Varint(); n > 0 && d.Err == nil; n-- {
		s := segment{start: d.Varint(), end: d.Varint(), times: span{d.Varint(), d.Varint()}}
		d.Require(0 <= s.start && s.start <= s.end)
		s.file = d.file(s.end - s.start)
		l.rows.list = append(l.rows.list, s)
	}
	l.index.outputs = d.runs(nil)
	l.index.runs = d.runs(l.index.outputs)
	if d.Err != nil {
		return d.corrupt(d.Err)
	}
	return nil
}

// maxRunEntries keeps the size of a run's file from overflowing.
const maxRunEntries = math.MaxInt64 / (4 * entryBytes)

type manifestDecoder struct {
	rowcodec.Decoder
	owner owner
}

func (d *manifestDecoder) runs(outputs []*run) (runs []*run) {
	dir := d.owner.dir
	for n := d.Varint(); n > 0 && d.Err == nil; n-- {
		r := &run{entries: int(d.Varint()), times: span{d.Varint(), d.Varint()}, merged: int(d.Varint())}
		d.Require(0 <= r.merged && r.merged <= r.entries && int64(r.entries) <= maxRunEntries)
		if into := d.Varint(); into >= 0 && into < int64(len(outputs)) {
			r.into = outputs[into]
		}
		r.file = d.file(dir.layoutOf((r.entries-1)/dir.sectionEntries(), r.entries).end)
		runs = append(runs, r)
	}
	return runs
}

func (d *manifestDecoder) file(size int64) *file {
	number := d.Varint()
	f := d.owner.dir.find(d.owner.name, number, size)
	if f == nil && d.Err == nil {
		d.Err = fmt.Errorf("a join's data in the state directory is damaged: file %d is missing or has fewer than %d bytes", number, size)
	}
	return f
}

func (d *manifestDecoder) corrupt(err error) error {
	dir := d.owner.dir
	return &CorruptError{dir.fs.PathJoin(dir.path, d.owner.name+"-*"), err.Error()}
}
