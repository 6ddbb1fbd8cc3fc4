package describe

// WrongSettings is the status that a job's program ends with because of its
// settings or its topology: to start it again as it is cannot help. It is
// EX_CONFIG of sysexits.h; Go's runtime ends a program that panics with 2.
const WrongSettings = 78
