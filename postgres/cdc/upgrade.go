package cdc

import (
	"crypto/sha256"
	"fmt"
	"slices"
)

// Version 5542c78c writes the position of Tables in format 1. Format 2, of c6150998, adds Behind and Cursors, and the Root, Shape, File and
// Altered of each table. Format 3 adds Drifts and Layouts, and the fields from Width to Checked. Version 610407de keeps the number 2 for a
// source that began before format 3, but writes those fields.
//
// Publication, Columns and the repair of a drift need no new number by themselves: a version that drops them reports the drift instead.
//
// The fields that a table lacks stay zero, which means unknown. Its next inspection compares only the others, and then records all.

// formerTableState holds the fields of tableState that other ones have replaced.
type formerTableState struct {
	After []string `json:"after,omitempty"` // the cursor, in format 1
	// Partitions is a hash of a partitioned table's partitions, their files and their links. It stays until an inspection records Parts.
	Partitions string `json:"p,omitempty"`
}

// upgrade converts a position that was just decoded to the current format.
func (p *position) upgrade(options *Options) {
	if p.Outbox != nil || p.Format >= tablesFormat {
		return
	}
	// Before format 3, each TRUNCATE was an event in Debezium's format. The consumers of this source may rely on that.
	p.Format, p.Truncates = tablesFormat, options.Debezium != nil
	for oid, state := range p.Tables {
		if state.After != nil {
			p.setCursor(oid, state.After)
			state.After = nil
		}
	}
}

// partsFromHash returns the parts that a partitioned table had, or nil if partitions have changed other than by being added. It needs
// the catalog, so upgrade cannot call it.
func (s *formerTableState) partsFromHash(t *table) map[uint32]partState {
	if s.Partitions == "" {
		return statesOf(nil)
	}
	hash, separator := sha256.New(), ""
	for _, p := range t.Parts { // new partitions come last
		if p.File == 0 {
			continue
		}
		hash.Write(fmt.Appendf(nil, "%s%d/%d/%d", separator, p.OID, p.File, p.Link))
		separator = ","
		if fmt.Sprintf("%.4x", hash.Sum(nil)) == s.Partitions {
			return statesOf(slices.DeleteFunc(slices.Clone(t.Parts), func(o part) bool { return o.OID > p.OID && o.File != 0 }))
		}
	}
	return nil
}
