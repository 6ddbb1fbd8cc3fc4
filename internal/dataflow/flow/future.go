package flow

// FarAhead is how far an event time may be ahead of the clock before it is reported, in ms. A day covers every time zone.
const FarAhead = 86_400_000
