package joinfiles

import "slices"

// A run is an index file: sorted entries, divided into sections. A section is a page with the first entry of each of its other pages (the
// fences), a filter, and those pages. Only the last section and its last page can be short, so all offsets follow from the entry count.
type run struct {
	file    *file
	entries int
	times   span

	into   *run // the output of the merge that reads this run, or nil
	merged int  // number of entries that the merge has consumed

	sections     []section // nil until the first lookup
	summaryBytes int64
	reader       runReader // for lookups
}

// A section holds what is known of a section without reading it. Its fences and its filter are its summary.
type section struct {
	first  entry // its length is 0 if it is unknown
	fences page  // nil unless the summary is loaded
	filter filter
}

func (d *Dir) sectionEntries() int { return d.Limits.PageEntries * d.Limits.PageEntries }

// A layout gives the file offsets of a section's parts.
type layout struct{ fences, filter, pages, end int64 }

// layoutOf returns the layout of section i in a run of the given length.
func (d *Dir) layoutOf(i, runEntries int) (l layout) {
	perPage, full := d.Limits.PageEntries, d.sectionEntries()
	entries := min(runEntries-i*full, full)
	pages := (entries + perPage - 1) / perPage
	l.fences = int64(i) * int64((1+perPage)*pageBytes(perPage)+filterBytes(full))
	l.filter = l.fences + int64(pageBytes(pages))
	l.pages = l.filter + int64(filterBytes(entries))
	l.end = l.pages + int64(pages*checksumBytes+entries*entryBytes)
	return l
}

// appendSection writes sorted entries as the next section. All earlier sections must be full.
func (r *run) appendSection(o owner, entries []entry) error {
	l := o.dir.layoutOf(r.entries/o.dir.sectionEntries(), r.entries+len(entries))
	b := make([]byte, l.end-l.fences)
	fences, hashes := page(b[:l.filter-l.fences]), filter(b[l.filter-l.fences:l.pages-l.fences])
	offset, number := l.pages, 0
	for chunk := range slices.Chunk(entries, o.dir.Limits.PageEntries) {
		p := page(b[offset-l.fences:][:pageBytes(len(chunk))])
		for i, e := range chunk {
			p.set(i, e)
			hashes.add(e.hash)
		}
		fences.set(number, chunk[0])
		r.file.setChecksum(p, offset)
		offset, number = offset+int64(len(p)), number+1
	}
	r.file.setChecksum(fences, l.fences)
	r.file.setChecksum(hashes, l.filter)
	r.entries += len(entries)
	return o.write(r.file, b, l.fences)
}

// seek returns the position of the first entry that is not less than target. If that entry has another hash, it may return a later one.
func (r *run) seek(target entry) (int, error) {
	d := r.file.dir
	i, err := r.sectionsBefore(target)
	if err != nil || i == 0 {
		return 0, err
	}
	i--
	if err := r.loadSummary(i); err != nil {
		return 0, err
	}
	if f := r.sections[i].filter; f != nil && !f.mayContain(target.hash) {
		return (i + 1) * d.sectionEntries(), nil
	}
	fences, err := r.fences(i)
	if err != nil {
		return 0, err
	}
	start := i*d.sectionEntries() + (fences.countBefore(target)-1)*d.Limits.PageEntries
	if _, err := r.reader.at(r, start); err != nil {
		return 0, err
	}
	return start + r.reader.page.countBefore(target), nil
}

// sectionsBefore returns the number of sections whose first entry is less than target.
func (r *run) sectionsBefore(target entry) (int, error) {
	if r.sections == nil {
		r.sections = make([]section, (r.entries-1)/r.file.dir.sectionEntries()+1)
	}
	lo, hi := 0, len(r.sections)
	for lo < hi {
		middle := (lo + hi) / 2
		first, err := r.first(middle)
		if err != nil {
			return 0, err
		}
		if first.compare(target) < 0 {
			lo = middle + 1
		} else {
			hi = middle
		}
	}
	return lo, nil
}

func (r *run) first(i int) (entry, error) {
	s := &r.sections[i]
	if s.first.length == 0 {
		fences, err := r.fences(i)
		if err != nil {
			return entry{}, err
		}
		s.first = fences.at(0)
	}
	return s.first, nil
}

// at returns an entry after seek. It reads nothing where a filter has made seek skip a section.
func (r *run) at(position int) (entry, error) {
	if n := r.file.dir.sectionEntries(); position%n == 0 {
		return r.first(position / n)
	}
	return r.reader.at(r, position)
}

// fences returns the fences of a section, which are valid until the next read.
func (r *run) fences(i int) (_ page, err error) {
	if fences := r.sections[i].fences; fences != nil {
		return fences, nil
	}
	l := r.file.dir.layoutOf(i, r.entries)
	r.reader.end = 0
	r.reader.page, err = r.file.readFrame(r.reader.page, l.fences, int(l.filter-l.fences))
	return r.reader.page, err
}

// creditPerMiss is the number of summary bytes that a lookup without a summary allows to be loaded.
const creditPerMiss = 256

// loadSummary loads the summary of a section, if enough lookups have lacked one. Caches shrink only after a commit, so summaries must not
// grow much faster than cached rows do, however large the index is.
func (r *run) loadSummary(i int) error {
	s, d := &r.sections[i], r.file.dir
	if s.fences != nil {
		return nil
	}
	l := d.layoutOf(i, r.entries)
	size := l.pages - l.fences
	if credit := d.credit.Add(creditPerMiss); credit < size || !d.credit.CompareAndSwap(credit, 0) {
		return nil
	}
	b, err := r.file.read(nil, l.fences, int(size))
	if err != nil {
		return err
	}
	fences, hashes := b[:l.filter-l.fences], b[l.filter-l.fences:]
	if err := r.file.verify(fences, l.fences); err != nil {
		return err
	}
	if err := r.file.verify(hashes, l.filter); err != nil {
		return err
	}
	s.fences, s.filter = fences, hashes
	r.summaryBytes += int64(cap(s.fences))
	return nil
}

// sectionBytes is the size of a section struct.
const sectionBytes = entryBytes + 2*24

func (r *run) bytes() int64 {
	return r.summaryBytes + int64(sectionBytes*len(r.sections)+cap(r.reader.page))
}

// dropSummaries frees about n bytes, and returns how many it has freed.
func (r *run) dropSummaries(n int64) (freed int64) {
	for i := 0; freed < min(n, r.summaryBytes); i++ {
		s := &r.sections[i]
		freed += int64(cap(s.fences))
		s.fences, s.filter = nil, nil
	}
	r.summaryBytes -= freed
	return freed
}

// A runReader reads the entries of a run by position, and keeps the last page.
type runReader struct {
	page       page
	start, end int // positions in page
}

func (c *runReader) at(r *run, position int) (_ entry, err error) {
	if position < c.start || position >= c.end {
		d := r.file.dir
		perPage := d.Limits.PageEntries
		number := position / perPage
		offset := d.layoutOf(number/perPage, r.entries).pages + int64(number%perPage*pageBytes(perPage))
		c.start, c.end = number*perPage, 0
		c.page, err = r.file.readFrame(c.page, offset, pageBytes(min(perPage, r.entries-c.start)))
		if err != nil {
			return entry{}, err
		}
		c.end = c.start + c.page.len()
	}
	return c.page.at(position - c.start), nil
}
