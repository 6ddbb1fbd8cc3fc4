package store

import "errors"

// moveFromPebble moves the rows of a join to its files. State formats 1 to 3 keep them in Pebble, with a position under the empty key like
// that of any other store. The move takes effect in one batch, so a crash leaves the partition in one format or the other.
func (f *joinFiles) moveFromPebble() error {
	position, err := f.positionInPebble()
	if err != nil || position == nil {
		return err
	}
	err = f.part.scan(rowKind, "", "", func(key, row []byte) (bool, error) { return true, f.restore(string(key), row) })
	if err != nil {
		return err
	}
	b := f.part.newBatch()
	err = errors.Join(b.deleteRange(rowKind, "", ""), b.deleteRange(indexKind, "", ""),
		b.delete(positionKind, ""), b.set(positionKind, joinPositionKey, position))
	if err != nil {
		return b.discard(err)
	}
	return f.save(b)
}

func (f *joinFiles) positionInPebble() ([]byte, error) {
	p := f.part
	p.mu.RLock()
	defer p.mu.RUnlock()
	if !p.held { // Pebble may be closed
		return nil, p.fail(readPosition, errLeaseReleased)
	}
	return p.metadataRow("", readPosition)
}

// upgrade completes a stored extent from before Epochs existed. The epochs of its partitions are unknown.
func (e *Extent) upgrade() {
	if e.From != "" && e.Epochs == nil {
		e.Epochs = map[int32]int32{}
	}
}
