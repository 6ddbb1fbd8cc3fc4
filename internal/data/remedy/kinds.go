package remedy

// This file is the table of all advice that code inspects, or that differs between Go and SQL. An entry has the Go text, and then the
// SQL text. A comment lists the arguments, unless the text shows them.

func both(text string) *Kind { return &Kind{goText: text} }

const (
	renameView  = "rename the view and add CALL dropped('old-name');"
	callRenamed = "add CALL renamed('old-name', 'new-name');"
	andDeploy   = ` and run "streamrun deploy"`
	orDropState = " or, to go back to an older binary, set drop-state to %s"
	idleOption  = "the table option idle = '30 seconds'"
)

// Other is the kind of the remedies that Otherf returns.
var Other = both("%s")

// Declarations and options, as they are typed. They are the arguments of remedies, and their own first argument is a store or sink.
var (
	BackfillCall = &Kind{"top.Backfill(%q, %d)", "CALL backfill('%s', %d);"} // revision
	// BackfillSinceCall takes the revision, and the time both in ms and as a SQL timestamp.
	BackfillSinceCall = &Kind{"top.Backfill(%q, %d, stream.Since(time.UnixMilli(%[3]d)))", "CALL backfill('%s', %d, '%[4]s');"}
	DroppedCall       = &Kind{"top.Dropped(%q)", "CALL dropped('%s');"}
	DroppedFieldCall  = &Kind{"top.Dropped(%q, %q)", "CALL dropped('%s', '%s');"}
	DroppedBeforeCall = both("top.DroppedBefore(%q, time.UnixMilli(%d))")
	FromNowCall       = both("top.FromNow(%q, %q)")
	RenamedCall       = &Kind{"top.Renamed(%q, %q)", "CALL renamed('%s', '%s');"}
	CurrentRowsOption = both("stream.CurrentRows(%q)")
)

// Remedies that keep the state or give it up.
var (
	Declare        = &Kind{"declare %s", "add %s"} // calls
	Revert         = both("revert the change")
	RevertEdit     = both("revert the edit")
	RevertOrRename = &Kind{
		"revert the change or, if a store or GroupBy was only renamed, declare top.Renamed",
		"revert the change or, if a store or repartition topic was only renamed, " + callRenamed,
	}
	Rename = &Kind{ // old name
		`declare top.Renamed(%q, "new-name") to keep the state`,
		"add CALL renamed('%s', 'new-name'); to keep the state",
	}
	RenameUnknown     = &Kind{"declare top.Renamed to keep its rows", callRenamed + " to keep its rows"}
	RenameRepartition = &Kind{
		"declare Topology.Renamed for a renamed GroupBy or Repartition",
		callRenamed + " for a renamed repartition topic",
	}
	Migrate = &Kind{
		"to keep the data, declare Topology.Migrate for a changed value type," + andDeploy,
		"to keep the state, revert the change",
	}
	KeepEncodedName = both("keep its encoded name with a struct tag, as in `%s:%q`")
	NewEncodedName  = both("give it another encoded name")
	ReplaceField    = both("rename it and declare Topology.Dropped for the old name")
	Erase           = both(`to erase the old values, first run "streamrun savepoint take" and "streamrun restore%s" with the deployed version`)

	Drop            = &Kind{"declare %s" + orDropState, "add %s" + orDropState} // call, entry of drop-state
	DropSaved       = &Kind{"declare %s or pass --drop %s", "add %s or pass --drop %s"}
	SetDropState    = both("set drop-state to %s")
	NewName         = both("give it another name")
	NewViewNames    = both("give new names to %s and its GroupBy, if it has one")
	NewApplication  = both("to read all input again, give the application another name")
	StartEmpty      = &Kind{"rename the operator and declare Topology.Dropped", renameView}
	StartAllEmpty   = &Kind{"rename the operator and its downstream stores and declare Topology.Dropped", renameView}
	StartViewsEmpty = both("to start empty, give these views new names, and pass each old name to CALL dropped")
	DeriveFromCopy  = both(`to cover only rows that change from now on, derive it from a copy of the table: Updates().ToTable("copy")`)
	NewRepartition  = both("rename %s")
	UseToTable      = both("to keep only rows that arrive from now on, use Stream and ToTable instead of Table, with a new store name")
)

// Remedies that declare or change a backfill.
var (
	Backfill        = &Kind{"declare %s" + andDeploy, "add %s" + andDeploy} // calls
	BackfillRenamed = both("first give another name and an empty topic to %s, whose rows wait for the watermark, and add CALL backfill " +
		`for each new name; "streamrun plan" then prints the other calls`)
	BackfillToo    = &Kind{"declare Backfill for %s", "add CALL backfill for %s"}
	RemoveBackfill = &Kind{
		"remove the Backfill call, so that deployed stores keep their rows and new ones start empty",
		"remove CALL backfill, so that deployed stores keep their rows and new ones start empty",
	}
	RestartBackfill = &Kind{
		"raise the revision of Backfill to start it again, with stream.Since if older records are gone",
		"raise the revision of CALL backfill to start it again, with a start time if older records are gone",
	}
	Since = &Kind{ // the time in ms, and as text
		"pass stream.Since to Backfill, with time.UnixMilli(%d), which is %s",
		"give CALL backfill a third argument, with %[2]s",
	}
	EarlierSince    = &Kind{"choose an earlier time for Since", "choose an earlier start time"}
	BeginEarlier    = both("if the sources still have those records, begin earlier")
	DropHistory     = &Kind{"declare %s", renameView} // calls
	CurrentRows     = both("to let old records see today's rows, pass %s to Backfill")
	RepeatCalls     = both("pass stream.RepeatCalls() to Backfill")
	DeriveFromTable = &Kind{
		"derive the new results from a table of that topic, with GroupBy, Join or JoinForeign",
		"derive the new results from a table of that topic with a PRIMARY KEY",
	}
	RestoreSavepoint = both(`remove the new %s, stop the job, and run "streamrun restore JOB %s --replay-outputs" with this release, ` +
		"which keeps the earlier history and computes all later results again") // BackfillCalls, location
	RunUntilBackfill = both("start this release with drop-state set to %s, which lets it publish wrong results, deploy the backfill while " +
		"it runs, and remove the setting")
	// RunToDrain gets rid of records in flight. Only the topology that wrote them can bring them to its sinks.
	RunToDrain = &Kind{
		"start the deployed topology, without any new Backfill call, and deploy this release while that runs; if a record " +
			"stops it, first correct only the function that fails, or give that a dead-letter topic",
		"start the deployed file, without any new CALL backfill, and deploy this release while that runs; if a row stops the " +
			"deployed file, change nothing in it except to give the view that fails the option on_error = 'skip' or dead_letters = 'topic'",
	}
	NewViewSink  = both("give the view a new topic or table")
	EmptyTopic   = both("write to an empty topic instead of %s")
	NewSink      = both("write %s") // what and where
	ClearSink    = both("delete its records")
	AddSinkLater = both("to write only future results there, add the sink in a later release")
)

// Remedies for a rollback.
var (
	ReplayOutputs = both("to return to the state from before the deployment, add --replay-outputs%s") // further flags
	// RollBack takes the ID of the deployment, and the destination of savepoints.
	RollBack = both(`deploy it with the setting rollback=%[1]s: start it with WEIR_DEPLOY=%[2]s WEIR_ROLLBACK=%[1]s, or run ` +
		`"streamrun deploy JOB %[2]s --rollback %[1]s" with it`)
	DeployAsNew = both(`deploy the older code as a new release, with the changes that "streamrun plan" prints for it`)
)

// Remedies for the table of a view, and for a capture.
var (
	NewTable = both("give the view a new table, and deploy with CALL backfill('database.schema.table', 1); for that one")
	OwnSlot  = &Kind{"each Config.ID needs its own slot", "each job needs its own slot, and so its own application_name"}
)

// Remedies that consist of two.
var (
	Sequence = both("%s, and %s")
	Then     = both("%s, then %s")
)

// Parts of other errors and warnings.
var (
	BackfillSubject = &Kind{"Backfill(%q, %d)", "CALL backfill('%s', %d)"}
	RenamedSubject  = &Kind{"Renamed(%q, %q)", "CALL renamed('%s', '%s')"}
	DroppedSubject  = &Kind{"Dropped(%q)", "CALL dropped('%s')"}

	BackfillName     = &Kind{"Backfill", "CALL backfill"}
	BackfillCalls    = &Kind{"Backfill call", "CALL backfill"}
	RenamedName      = &Kind{"Topology.Renamed", "CALL renamed"}
	SinceTimes       = &Kind{"Since times", "start times"}
	Skip             = &Kind{"stream.OnError(stream.Skip())", "the option on_error = 'skip'"}
	DeadLetter       = &Kind{"stream.DeadLetter", "the option dead_letters"}
	SkipOrDeadLetter = &Kind{"stream.OnError(stream.Skip()) or DeadLetter", "the option on_error = 'skip' or dead_letters = 'topic'"}
	OperatorPolicy   = &Kind{"OnError(stream.Skip()) or DeadLetter", SkipOrDeadLetter.sqlText}
	MaxAheadName     = &Kind{"MaxAhead", "max_ahead"}
	MaxAhead         = &Kind{"watermark.Strategy.MaxAhead", "the option max_ahead"}
	MaxAheadOfSource = &Kind{"MaxAhead on the source's watermark strategy", "the table option max_ahead"}
	Timestamps       = &Kind{"Topic.Timestamps", "WATERMARK FOR"}
	TimestampSource  = &Kind{"the function passed to Timestamps", "the WATERMARK column"}
	Idle             = &Kind{"stream.Watermarks(watermark.Bounded(%s).Idle(30*time.Second))", idleOption}
	IdleBrief        = &Kind{"watermark.Bounded(...).Idle(30*time.Second)", idleOption}
	IdleExample      = &Kind{"watermark.Strategy.Idle, as in " + Idle.In(Go, "5*time.Second"), idleOption}
	IdleAndAdvance   = &Kind{
		"To let event time follow the clock when input stops, use stream.Watermarks(watermark.Bounded(%s).Idle(30*time.Second)" +
			".AdvanceWhenIdle()).",
		"To let event time follow the clock without input, set advance_when_idle = 'true' beside idle.",
	}
	WholeWindows = &Kind{
		"to get only whole windows, start a new application with stream.From at the beginning of one",
		"disregard the windows that begin before input_begins",
	}
	CompatibleType = &Kind{
		"make the type compatible, for example by giving new fields a default",
		"cast the column to its former type, rename it, or give the view a new topic",
	}
	Advance = &Kind{
		"To let it follow the clock meanwhile, add AdvanceWhenIdle() to the watermark strategy of every source.",
		"To let it follow the clock without input, set advance_when_idle = 'true' beside idle.",
	}
)
