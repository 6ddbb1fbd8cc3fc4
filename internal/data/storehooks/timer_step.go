package storehooks

// A TimerStep says which timers of a processor fire, when its task moves from one deadline to the next. Times are in ms.
type TimerStep struct {
	At      int64 // timers up to this time fire
	Horizon int64 // time is known to pass up to here without a record; at least At
	// Periods is how many further periods up to Horizon a periodic timer fires for. If there are more, it skips to the last.
	Periods int64
	Skips   *int64 // counts those skips, unless nil
	AtEnd   bool   // the input of a bounded run has ended, so no state expires
	Last    bool   // with AtEnd: nothing upstream will send another record
}

// TimersOf returns a func(after, until int64) []state.Alarm for a *state.Pieces and a state.Clock. During a call, that
// returns the timers of the current key, or else the schedules, in a range of times and in the order in which they fire. It is nil if the
// processor declares none.
var TimersOf func(pieces, clock any, schedules bool) any

// PassTimer notes that a record of its key has reached an overdue state.Alarm. It returns the number of such records, and whether an
// earlier record has set the timer to the time that it already had. The store forgets both when it evicts the row.
var PassTimer func(alarm any) (records int, isRepeated bool)

// Usage is what the calls of a processor have done with its store since that was opened.
type Usage struct {
	TaskWrites int // to variables that all keys share
	Uncanceled int // the declared wall-clock timers that no record has canceled for any key
}

// UsageOf returns the Usage of a *state.Pieces, which keeps it up to date.
var UsageOf func(pieces any) *Usage
