package saga

import "github.com/weirstream/weir/internal/data/sagadef"

// A saga's ID is derived from its start and from the first name of its definition. Version c6150998 uses the current name instead, so a
// start of a renamed saga has one possible ID for each name.
//
// A start that a restore reads again must get the ID that it had, or participants run its steps twice. The savepoint cannot tell which,
// because any version may have run after it. The reply topic can, but the saga may read the start before the replies. The restore
// therefore reads them first, and marks their IDs as used in the restored state. A mark is deleted when its saga expires.

// possibleIDs derives an ID from each of prefixes, followed by parts.
func possibleIDs(prefixes []string, parts ...string) []string {
	ids := make([]string, len(prefixes))
	for i, prefix := range prefixes {
		ids[i] = deriveID(append([]string{prefix}, parts...)...)
	}
	return ids
}

// chooseID returns the first of ids that is marked as used, or else the first.
func chooseID(ids []string, marks inboxRows) string {
	if len(ids) == 1 {
		return ids[0]
	}
	for _, id := range ids {
		if _, isUsed := marks.Get(sagadef.UsedIDEntry(id)); isUsed {
			return id
		}
	}
	return ids[0]
}
