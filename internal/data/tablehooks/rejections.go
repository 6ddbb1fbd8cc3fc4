package tablehooks

// StopsAtRejection is a context key. In the Apply of a stream.Database, its value is true if a rejected record stops the application.
type StopsAtRejection struct{}
