package eventtime

// MaxAheadOfClock is how far, in ms, an event time may be ahead of the wall clock and still move the order time or the watermark.
// Neither ever falls, so one wrong timestamp would otherwise end all ordering, and make all records late, until the clock had reached it.
const MaxAheadOfClock = 60_000

// MaxVoters is the number of following records that can show a record's time to be wrong. Beyond them, the time is believed.
const MaxVoters = 256
