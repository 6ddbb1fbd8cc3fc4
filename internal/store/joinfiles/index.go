package joinfiles

import (
	"cmp"
	"math/bits"
	"slices"
)

// An index is the runs of a log. It merges runs of similar size, so that their number grows with the logarithm of the row count. Rows are
// never moved. Each new run advances the merges by a few sections, so a large merge neither stalls the task nor starts again after a crash.
type index struct {
	owner   owner
	runs    []*run
	outputs []*run // of unfinished merges; lookups use the inputs
}

const (
	mergeInputs = 4
	// mergeSections lets a merge end by the time that another input of its size has been appended.
	mergeSections = mergeInputs
)

func (x *index) newRun() *run {
	return &run{file: x.owner.dir.newFile(x.owner.name, ".index"), times: emptySpan}
}

// add writes up to a section of sorted entries as a run. Merges omit the entries before floor.
func (x *index) add(entries []entry, floor int64) error {
	if len(entries) == 0 {
		return nil
	}
	r := x.newRun()
	for _, e := range entries {
		r.times = r.times.union(span{e.time, e.time})
	}
	if err := r.appendSection(x.owner, entries); err != nil {
		return err
	}
	x.runs = append(x.runs, r)
	x.startMerges()
	for _, out := range slices.Clone(x.outputs) {
		if err := x.advance(out, floor); err != nil {
			return err
		}
	}
	return nil
}

func (x *index) startMerges() {
	var tiers [33][]*run // by the logarithm of the size to base mergeInputs
	for _, r := range x.runs {
		if r.into != nil {
			continue
		}
		tier := &tiers[(bits.Len(uint(r.entries))+1)/2]
		*tier = append(*tier, r)
		if len(*tier) < mergeInputs {
			continue
		}
		out := x.newRun()
		for _, input := range *tier {
			input.into, out.times = out, out.times.union(input.times)
		}
		x.outputs, *tier = append(x.outputs, out), nil
	}
}

// advance writes the next sections of a merge. After the last one, the output replaces the inputs.
func (x *index) advance(out *run, floor int64) error {
	m := merger{floor: floor}
	for _, r := range x.runs {
		if r.into != out {
			continue
		}
		if err := m.add(r); err != nil {
			return err
		}
	}
	entries := make([]entry, min(m.entries, x.owner.dir.sectionEntries()))
	for i := 0; i < mergeSections && len(m.inputs) > 0; i++ {
		n, err := m.read(entries)
		if err != nil {
			return err
		}
		if err := out.appendSection(x.owner, entries[:n]); err != nil {
			return err
		}
	}
	if len(m.inputs) > 0 {
		return nil
	}
	x.outputs = slices.DeleteFunc(x.outputs, func(r *run) bool { return r == out })
	x.runs = slices.DeleteFunc(x.runs, func(r *run) bool { return r.into == out })
	if out.entries > 0 {
		x.runs = append(x.runs, out)
	}
	return nil
}

// expire drops the runs that have only earlier timestamps. The output of a merge expires with its last input.
func (x *index) expire(before int64) {
	hasExpired := func(r *run) bool { return r.times.hi < before }
	x.runs, x.outputs = slices.DeleteFunc(x.runs, hasExpired), slices.DeleteFunc(x.outputs, hasExpired)
}

func (x *index) bytes() (n int64) {
	for _, r := range x.runs {
		n += r.bytes()
	}
	return n
}

// shrink frees about n bytes. Large runs go first, because each of their summaries serves fewer lookups.
func (x *index) shrink(n int64) {
	bySize := slices.SortedFunc(slices.Values(x.runs), func(a, b *run) int { return cmp.Compare(b.entries, a.entries) })
	for _, r := range bySize {
		n -= r.dropSummaries(n)
	}
	for _, r := range bySize {
		if n > 0 {
			n -= r.bytes()
			r.sections, r.reader = nil, runReader{}
		}
	}
}

// A merger reads the unmerged entries of several runs in order.
type merger struct {
	inputs  []*mergeInput // that have entries left
	entries int           // upper bound of their number
	floor   int64
}

type mergeInput struct {
	run    *run
	reader runReader
	head   entry
}

func (m *merger) add(r *run) error {
	m.inputs = append(m.inputs, &mergeInput{run: r})
	m.entries += r.entries - r.merged
	return m.loadHead(len(m.inputs) - 1)
}

// loadHead reads the next unexpired entry of an input, or removes the input.
func (m *merger) loadHead(i int) (err error) {
	for in := m.inputs[i]; in.run.merged < in.run.entries; in.run.merged++ {
		in.head, err = in.reader.at(in.run, in.run.merged)
		if err != nil || in.head.time >= m.floor {
			return err
		}
	}
	m.inputs = slices.Delete(m.inputs, i, i+1)
	return nil
}

// read fills entries, unless the inputs end first.
func (m *merger) read(entries []entry) (n int, err error) {
	for ; n < len(entries) && len(m.inputs) > 0 && err == nil; n++ {
		least := 0
		for i := 1; i < len(m.inputs); i++ {
			if m.inputs[i].head.compare(m.inputs[least].head) < 0 {
				least = i
			}
		}
		entries[n] = m.inputs[least].head
		m.inputs[least].run.merged++
		err = m.loadHead(least)
	}
	return n, err
}
