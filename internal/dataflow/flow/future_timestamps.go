package flow

// FarAhead is how far in the future an event time may be before a warning is logged, in ms. A day covers every time
// zone.
const FarAhead = 86_400_000
