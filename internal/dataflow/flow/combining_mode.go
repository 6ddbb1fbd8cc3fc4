package flow

// Combining says how a buffer treats records.
type Combining uint8

// The modes of combining.
const (
	Buffered Combining = iota // it folds the records of each key until the commit
	Single                    // it folds and emits each record on its own
	Off                       // it forwards records unchanged, or else works like Single
)
