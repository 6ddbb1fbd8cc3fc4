package store

// PartitionDiskBytes estimates the size of a store partition in the files of the database. ok is false if the partition is not leased, or
// the database has failed. It may read from the disk, and is safe for concurrent use.
func (d *DB) PartitionDiskBytes(store string, partition int32) (n int64, ok bool) {
	view := d.View(store, partition)
	if view == nil {
		return 0, false
	}
	return view.part.diskBytes()
}

// diskBytes holds the partition's read lock, because Pebble stays open only until all partitions are released.
func (p *Partition) diskBytes() (n int64, ok bool) {
	p.mu.RLock()
	defer p.mu.RUnlock()
	if !p.held || p.db.Failure() != nil {
		return 0, false
	}
	size, err := pebbleOf(p.db).EstimateDiskUsage(p.prefix, p.key(0xff, ""))
	for side := range 2 {
		n += p.db.joins.BytesOf(joinLogName(p.prefix, side))
	}
	return n + int64(size), err == nil
}
