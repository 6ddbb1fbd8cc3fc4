package planhooks

// CorrectOwnKeys is a stream.BackfillOption. It is like CorrectSinks, for a user who has not promised that the application is the only
// writer of its sinks. It deletes only keys that the application has written, and needs no Read on the sinks.
var CorrectOwnKeys any
