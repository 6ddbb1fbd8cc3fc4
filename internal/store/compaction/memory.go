package compaction

// bytesEach is the memory that is set aside for a compaction. It is an estimate for a data block and an index block per input, and for
// the index and the Bloom filter of the output.
const bytesEach = 8 << 20

// MaxConcurrency returns how many compactions may run at a time, if those after the first share spareBytes. Half of the cores are left to
// the workers.
func MaxConcurrency(cores int, spareBytes int64) int {
	return max(1, min(cores/2, 1+int(spareBytes/bytesEach)))
}

// A Cache is a *pebble.Cache.
type Cache interface {
	Reserve(bytes int) (release func()) // shrinks the cache until release is called; safe for concurrent use
}

// reservations shrinks the block cache while more than one compaction runs, as Pebble does for its memtables.
type reservations struct {
	cache    Cache
	releases []func()
}

func (r *reservations) adjust(running int) {
	want := max(running-1, 0)
	for len(r.releases) < want {
		r.releases = append(r.releases, r.cache.Reserve(bytesEach))
	}
	for _, release := range r.releases[want:] {
		release()
	}
	r.releases = r.releases[:want]
}
