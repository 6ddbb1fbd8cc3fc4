package remedy

// Advice for stored data that cannot be decoded. It is the same for Go and SQL, and no code inspects it.
const (
	// RestoreEarlier is for data whose copy in Kafka is damaged.
	RestoreEarlier = `restore an earlier savepoint with "streamrun restore"`
	// DeleteStateDir is for data that exists only in the state directory.
	DeleteStateDir = "stop the instance and delete its state directory, which the next start restores from the changelogs"
	// DeleteOrRestore is for a row, which may be damaged in the state directory alone or in the changelog too.
	DeleteOrRestore = "first stop the instance and delete its state directory, and if the error recurs, " + RestoreEarlier
)
