package tablehooks

import "context"

// A Capture copies a database into source topics of an application. app is the application ID.
type Capture struct {
	Database string
	Topics   []string
	// Check is repeated until it succeeds, or fails permanently.
	Check func(ctx context.Context, app string, p Progress) error
	// Source returns a stream.Source that is a stream.LagReporter. It is opened only after Check.
	Source func(app string) any
	// SizeRemedies lists the ways to get past a row that is too large for its topic.
	SizeRemedies func(app, topic string, row []byte) []string
}

// Progress reads what Kafka has of a capture, while another instance may be running it. Where an ACL denies that, the answer is the one
// that causes no refusal.
type Progress interface {
	// HasStarted reports whether the capture has ever run on these brokers. That is recorded before it creates its slot.
	HasStarted(context.Context) (bool, error)
	// Position returns the last committed position, or nil.
	Position(context.Context) ([]byte, error)
	// HasNewInput reports whether the application has yet to begin reading one of the topics, as after a reset or with a new topic.
	HasNewInput(context.Context) (bool, error)
	// IsEmpty reports whether none of the topics has ever had a record.
	IsEmpty(context.Context) (bool, error)
	// EditedStatements returns the tables and views that this release adds or changes. A rollback has none.
	EditedStatements(context.Context) ([]string, error)
}

// A Host describes the SQL job that runs a source.
type Host struct {
	// A job cannot choose another ID, so its source discards its position once its slot is lost and all its Topics are empty. StartOver
	// tells the user how to get such topics.
	Topics    []string
	StartOver string
	// A topic in Declared gets only the columns for which its function returns true, and those that it has had before.
	Declared map[string]func(column string) bool
}

// A HostedSource is a source of package cdc, as a SQL job uses it.
type HostedSource interface {
	// Host precedes all other calls.
	Host(Host)
	// CheckProgress fails permanently if the source can neither continue from its position nor discard it.
	CheckProgress(context.Context, Progress) error
}
