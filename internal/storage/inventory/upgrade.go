package inventory

// Each version of Weir writes the fields that it knows, and erases the others. An absent field therefore tells which version wrote an
// entry last, and so how far its other fields can be trusted:
//
//   - Up to 535911c, there are no partitions, grace periods or shapes. Such a version abandons stores and accepts offsets without
//     watermarks, and may not record either. 610407de omits the partitions too, for an optional store that it adds to a deployed table.
//   - Up to 5542c78c, there are no outlines or stamps. Such a version abandons repartition topics in the same way. Weir's own stored types
//     have fewer fields in it, so a rollback to it had to drop the others.
//   - Up to c6150998, there is no coverage, and there are no sources, partial aggregates or statements. Nothing else follows from that.
//   - Up to 4587dafa, there is no hash, and the built-in partitioners are murmur2 and crc32.
//
// An absent field stays absent, and means that its value is unknown. Filling in a guess would record it with the next write, even with
// one that only pauses the job. What follows for the other fields goes into Topic.Unknown, which is never written.

// upgrade brings a decoded record of any version into today's form.
func (inv *Inventory) upgrade() {
	for name, t := range inv.Topics {
		if t.Role == Changelog {
			isUntracked := t.Partitions == 0
			t.Unknown = Unknown{
				Grace: isUntracked, Usage: isUntracked, Watermarks: isUntracked,
				NewFields: inv.Outline == nil, DroppedFields: t.Stamp == nil,
			}
		} else {
			// After a rollback from a version with fnv1a, the hash is also erased from the entries that are no longer in use.
			t.Unknown = Unknown{Usage: inv.Outline == nil, Hash: t.Role == Repartition && t.Hash == "" && t.Unused != nil}
		}
		inv.Topics[name] = t
	}
}
