package storehooks

// SharePartitions reports whether two values of *state.Failure may concern the same store partition.
var SharePartitions func(a, b any) bool
