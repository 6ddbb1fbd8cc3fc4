package inventory

// Control holds the fields through which savepoints and restores coordinate with running instances.
type Control struct {
	// Generation counts the restores of the application. An instance exits when it changes.
	Generation int64 `json:"generation,omitempty"`
	// Restoring is set while a restore rewrites the internal topics. No instance may run.
	Restoring *Restore `json:"restoring,omitempty"`
	// Restored is the last restore that completed.
	Restored *Restore `json:"restored,omitempty"`
}

// Restore identifies one attempt to restore a savepoint.
type Restore struct {
	Savepoint string `json:"savepoint"` // ID of the savepoint
	Location  string `json:"location"`
	Attempt   string `json:"attempt"`          // unique ID of the attempt
	Backup    string `json:"backup,omitempty"` // location of the savepoint of the replaced state
}
