package callhooks

// A Loader is a processor that reads its task maps when its task starts, even if no record follows. It must not change them.
type Loader interface {
	// Load has a parameter only so that no user's processor implements it by accident.
	Load(Key)
}
