package storehooks

// DiskBytes estimates the size of a store partition in the files of a *state.DB. ok is false if the partition is not leased, or the
// database has failed. It may read from the disk, and is safe for concurrent use.
var DiskBytes func(db any, store string, partition int32) (n int64, ok bool)
