package hooks

// CommitWithinSteps is a streamtest.Option that commits every few records and after each result of a deadline, and crashes after some of
// those results. Package streamtest sets it.
var CommitWithinSteps any
