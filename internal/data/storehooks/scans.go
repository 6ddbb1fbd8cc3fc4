package storehooks

// OptimizeForScans makes the bulk restores of a *state.DB write large blocks and no Bloom filters, which slows lookups of single rows. It
// must be called before the first restore.
var OptimizeForScans func(db any)
