package eventtime

import "slices"

// Merge computes a task's watermark as the minimum over its non-idle inputs. The result never decreases or falls below
// the committed watermark, and is [Infinite] only once all inputs are, idle or not.
//
// While all inputs are idle, the watermark is the highest of theirs. It would have reached that value had the highest
// input been the last to go idle, so any other rule would make it depend on the order in which they did.
//
// The minimum is kept in a tournament tree, so an update takes logarithmic time, or linear time while all inputs are idle.
type Merge struct {
	// The second half of tree has the leaves: the watermark of each input, or Infinite if it is idle. In the first half,
	// tree[j] = min(tree[2j], tree[2j+1]).
	tree       []int64
	inputs     []input
	active     int // inputs that are not idle
	unfinished int // inputs that have not reached Infinite
	watermark  int64
}

// input is the last reported state of one input.
type input struct {
	watermark int64
	idle      bool
	excluded  bool
}

// NewMerge returns a [Merge] that combines the watermarks of a task's inputs, which are numbered 0 to inputs-1.
// committed is the initial watermark: the last one that the task committed, or [None]. The inputs cannot advance it
// until each has reported a watermark or become idle. A Merge without inputs is idle.
func NewMerge(inputs int, committed int64) *Merge {
	return &Merge{
		tree: slices.Repeat([]int64{None}, 2*inputs), inputs: slices.Repeat([]input{{watermark: None}}, inputs),
		active: inputs, unfinished: inputs, watermark: committed,
	}
}

// Set updates the watermark of input i. For an idle input, it takes effect when the input becomes active again, or when
// all inputs are idle.
func (m *Merge) Set(i int, w int64) {
	in := &m.inputs[i]
	switch {
	case in.watermark == w:
		return
	case w == Infinite:
		m.unfinished--
	case in.watermark == Infinite:
		m.unfinished++
	}
	in.watermark = w
	if in.idle {
		m.raise()
		return
	}
	m.updateLeaf(i, w)
}

// SetIdle marks input i as idle or active. A reactivated input rejoins the minimum with its last watermark.
func (m *Merge) SetIdle(i int, idle bool) {
	in := &m.inputs[i]
	if in.idle == idle || in.excluded {
		return
	}
	in.idle = idle
	if idle {
		m.active--
		m.updateLeaf(i, Infinite)
	} else {
		m.active++
		m.updateLeaf(i, in.watermark)
	}
}

// SetAside permanently stops input i from holding back the task's watermark. The task still reads that input to its
// end: the task's watermark becomes [Infinite], which signals the end of all input, only after the watermark of input i
// does.
func (m *Merge) SetAside(i int) {
	m.SetIdle(i, true)
	m.inputs[i].excluded = true
}

// updateLeaf applies w as the value of input i to its leaf, recomputes the ancestors until one is unchanged, and updates the result.
func (m *Merge) updateLeaf(i int, w int64) {
	node := len(m.tree)/2 + i
	m.tree[node] = w
	for node > 1 {
		node /= 2
		w = min(m.tree[2*node], m.tree[2*node+1])
		if m.tree[node] == w {
			break
		}
		m.tree[node] = w
	}
	m.raise()
}

// raise raises the watermark to the minimum of the active inputs or, if there are none, to the maximum of the idle ones.
func (m *Merge) raise() {
	w := m.tree[1]
	if m.active == 0 {
		w = m.highest()
	}
	if w != Infinite || m.unfinished == 0 {
		m.watermark = max(m.watermark, w)
	}
}

// highest returns the highest watermark of the inputs that are not set aside.
func (m *Merge) highest() int64 {
	w := None
	for _, in := range m.inputs {
		if !in.excluded {
			w = max(w, in.watermark)
		}
	}
	return w
}

// Watermark returns the task's current watermark in Unix milliseconds, or [None] if there is none yet. The watermark
// follows the minimum of the non-idle inputs, or the maximum while all are idle, but never decreases.
func (m *Merge) Watermark() int64 {
	return m.watermark
}

// Idle reports whether all inputs are idle.
func (m *Merge) Idle() bool {
	return m.active == 0
}

// Advance raises the watermark to the given value regardless of the inputs; it never lowers it. It is used for
// [watermark.Strategy.AdvanceWhenIdle] and at the end of a bounded run.
func (m *Merge) Advance(to int64) {
	m.watermark = max(m.watermark, to)
}
