package stream

import "github.com/weirstream/weir/internal/sys/errclass"

// Classes of the errors of [FromEnv], [Topology.Build], [App.Run], [App.RunUntilEnd], [App.Plan] and [App.Savepoint]. Test for them with
// errors.Is. An error of neither class, such as a failed record, a missing topic or a failed disk, usually returns until someone has
// applied its remedy.
var (
	// ErrRefused means that the settings or the topology are invalid, or that this release cannot use the application's state.
	// Another attempt does not help. [Main] exits with status 78.
	ErrRefused = errclass.ErrRefused
	// ErrTryAgain means that the cause can pass by itself: the brokers or a schema registry are unavailable, another process still has
	// the state directory, another topology still has the consumer group, a restore is in progress, or a rollback has ended the run.
	// Wait a moment, and then build and run a new App.
	ErrTryAgain = errclass.ErrTryAgain
)
